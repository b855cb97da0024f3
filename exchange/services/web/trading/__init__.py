"""Orders and order lists of one account, shared by REST and the Binance dialect."""
