"""Cold storage: old rows of a SQL store, moved to S3 and read back on demand."""
