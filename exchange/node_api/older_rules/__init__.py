"""What the node's API does in place of the engine on markets of rules version 10 or older."""
