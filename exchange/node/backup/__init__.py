"""Online backups of a node and its services, and restores from them."""
