"""Wire formats and session layers: FIX, OUCH, ITCH, their transports, and the gateway link."""
