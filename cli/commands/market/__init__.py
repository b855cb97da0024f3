"""Commands for instruments, phases, schedules and halts."""
