"""TLS certificates and revocation lists: loading, reloading, and alarms before they expire."""
