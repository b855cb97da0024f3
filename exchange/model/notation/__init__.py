"""How numbers, prices, codes and words are written and parsed."""
