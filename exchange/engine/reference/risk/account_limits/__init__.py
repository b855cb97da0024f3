"""The limits of accounts and members: size, position, credit, order rate and day trades."""
