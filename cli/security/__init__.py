"""Certificates, revocation lists and warnings about weak settings."""
