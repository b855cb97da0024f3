"""The balance sheet, its journal, and moves of the venue's own money."""
