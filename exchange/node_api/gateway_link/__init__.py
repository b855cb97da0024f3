"""The gateway link: an order channel on a socket that the native loop reads and answers."""
