"""Cluster nodes: data, DR and arbiter."""
