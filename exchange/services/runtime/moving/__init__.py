"""The move of the services' SQLite stores into one PostgreSQL database."""
