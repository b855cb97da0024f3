"""WebSocket machinery: connections and shared topics."""
