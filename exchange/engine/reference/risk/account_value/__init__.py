"""Account valuation: equity, exposure, collateral, and losses at cautious prices."""
