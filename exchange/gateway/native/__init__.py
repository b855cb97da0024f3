"""The Python side of the native order codec."""
