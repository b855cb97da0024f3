"""Tables of bars, read as their sources save them."""
