"""Commands that act on this machine."""
