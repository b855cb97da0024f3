"""WebSocket machinery: connections, shared topics and the native protocol."""
