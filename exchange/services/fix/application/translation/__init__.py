"""Translation of FIX orders, cancels, replaces and quotes to commands of the node's API."""
