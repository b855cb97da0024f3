"""The command lines: `exchange` runs nodes and `exctl` operates them.

`exctl` uses `exchange.client`, or reads a data directory offline. It contains no market rules. Its
JSON output and exit codes are stable.
"""
