"""Call auctions: price determination, uncross and closing price."""
