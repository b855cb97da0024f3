"""OUCH 4.2 order entry over SoupBinTCP (docs/trading/ouch.md)."""
