"""Corporate actions, and the lifecycles of options, futures and bonds."""
