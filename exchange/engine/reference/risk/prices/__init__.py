"""Prices for risk: the valuation, guard, lending and settlement prices, and exchange rates."""
