"""Private feeds: a member's executions and risk notices."""
