"""Calls that leave the venue: mail, webhooks and other exchanges."""
