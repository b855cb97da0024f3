"""FIX order handlers: order entry, sending to the shards, order status and algo parent orders."""
