"""ITCH 5.0 over MoldUDP64 multicast, with recovery over SoupBinTCP, and a receiver."""
