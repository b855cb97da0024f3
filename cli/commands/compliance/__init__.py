"""Surveillance, the audit trail and regulatory reports."""
