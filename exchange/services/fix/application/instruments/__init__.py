"""Instruments in FIX: resolving Instrument blocks, and the terms and prices of perpetuals."""
