"""For services that fold the event stream: its start, a cache, and all shards merged."""
