"""What gateways do in place of the engine for markets on rules version 10 or older."""
