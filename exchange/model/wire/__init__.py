"""The format of the log: the layout of each command and event, and the codec."""
