"""Reading the files that people edit, writing text that stays text, and copying live stores."""
