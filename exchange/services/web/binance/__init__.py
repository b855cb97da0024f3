"""The Binance spot dialect, for trading programs that already speak it."""
