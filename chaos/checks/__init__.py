"""The history checker and its independent replay of the log."""
