"""Run an exchange on this machine."""
