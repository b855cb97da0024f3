"""The checks of `exctl doctor`."""
