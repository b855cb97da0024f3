"""What every command shares: options, connection, output and exit codes."""
