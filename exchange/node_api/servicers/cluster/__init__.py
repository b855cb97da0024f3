"""Servicers for operating the nodes: failover, backups, upgrades and latency."""
