"""The starter market of a new local exchange, and the market and traders of `--demo`."""
