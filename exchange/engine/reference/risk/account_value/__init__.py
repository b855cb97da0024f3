"""Account valuation: equity, exposure and collateral, losses at unconfirmed prices, stress."""
