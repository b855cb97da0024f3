"""Three Debian guests with their own systemd, on which the manual's deployment runs."""
