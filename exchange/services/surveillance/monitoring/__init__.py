"""Runs the streaming detectors on the events. It does no I/O and reads no clock."""
