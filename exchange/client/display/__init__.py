"""`units="display"`: convert arguments and answers around a client that works in API units."""
