"""Commands for members, accounts, money and risk limits."""
