"""What follows a lack of margin: the sweep, margin calls and forced liquidation."""
