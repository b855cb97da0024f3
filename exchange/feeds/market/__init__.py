"""Public market data: books, trades, trading states, candles and indices."""
