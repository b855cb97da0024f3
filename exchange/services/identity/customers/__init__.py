"""One record for each customer: its lifecycle, history and search, and the support desk."""
