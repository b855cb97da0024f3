"""OrderSession and OrderChannel: messages of many orders, from their bytes to the log and back."""
