"""How finished orders, used ids and old trades leave the engine."""
