"""Market control: reference data, phases, schedules, halts and sessions."""
