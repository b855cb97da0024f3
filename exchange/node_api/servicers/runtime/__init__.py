"""Servicers that the services' runtime calls: events, records and leases."""
