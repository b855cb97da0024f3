"""The detectors. They do no I/O and read no clock, so a replay gives the same alerts."""
