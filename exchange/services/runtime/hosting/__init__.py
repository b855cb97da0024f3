"""Runs services: processes, roles, restarts and health."""
