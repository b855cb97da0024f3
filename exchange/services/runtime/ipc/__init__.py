"""What the service processes of one host share: memory, ports and the directory lock."""
