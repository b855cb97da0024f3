"""Lay out, start and run an exchange on this machine: `exchange up`, its demo and its files."""
