"""What `exchange init` writes beyond the nodes: services, systemd installers and Helm values."""
