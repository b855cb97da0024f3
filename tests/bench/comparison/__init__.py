"""Lockstep beside other matching engines and its own first release."""
