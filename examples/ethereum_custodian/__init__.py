"""A custodian for ether and ERC-20 tokens. See docs/back-office/ethereum.md."""
