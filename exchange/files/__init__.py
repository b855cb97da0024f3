"""Reading the files that people edit, and writing text that stays text."""
