"""History in Parquet: the service that writes it, and the readers behind `exctl history`."""
