"""Order entry: validation, deduplication, new, cancel, replace, stops and pegs."""
