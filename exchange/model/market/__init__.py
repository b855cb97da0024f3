"""Instruments and how they trade: auctions, bands, dark books and protections."""
