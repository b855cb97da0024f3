"""The faults that a run can inject."""
