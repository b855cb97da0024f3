"""The web service: REST, WebSocket, the Binance spot dialect and the console."""
