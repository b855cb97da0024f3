"""The gateway link's wire format, which docs/internals/gateway-link.md describes."""
