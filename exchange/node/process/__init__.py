"""Process concerns: fail-stop and allocator settings."""
