"""The proof of liabilities: a signed Merkle sum tree of what the venue owes its accounts."""
