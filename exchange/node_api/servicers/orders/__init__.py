"""OrderService: order entry, and queries of orders and positions."""
