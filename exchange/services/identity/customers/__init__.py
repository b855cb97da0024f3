"""What joins a customer: its accounts, users, state and history."""
