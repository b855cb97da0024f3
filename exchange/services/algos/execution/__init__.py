"""Parent orders and routing, without I/O. Prices and quantities are the instrument's units."""
