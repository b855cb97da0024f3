"""FIX fields: codes and decimals, parties, the checks of tags and age, and FIX 4.2 conversion."""
