"""Commands for surveillance, the audit trail and regulatory reports."""
