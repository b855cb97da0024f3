"""Play recordings on the engine of a backtest."""
