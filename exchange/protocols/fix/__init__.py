"""A FIX engine for acceptors and initiators. It knows nothing of the exchange."""
