"""Verbs for users, API keys, approvals and KYC."""
