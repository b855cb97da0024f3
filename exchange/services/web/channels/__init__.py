"""WebSocket channels of /api/v1/stream. Every module here is loaded at start."""
