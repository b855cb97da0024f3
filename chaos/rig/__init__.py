"""Processes, networks and disks for a cluster under test."""
