"""Access to the exchange in displayed units, shared by REST, WebSocket and the Binance dialect."""
