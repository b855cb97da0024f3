"""The FIX gateway: FIX 4.2, FIX 4.4, and FIXT 1.1 with FIX 5.0 SP2."""
