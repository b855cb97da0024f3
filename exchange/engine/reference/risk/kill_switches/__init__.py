"""Controls that stop a participant: kill switches, runaway limits and reduce-only accounts."""
