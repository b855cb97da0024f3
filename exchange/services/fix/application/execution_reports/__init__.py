"""What FIX sessions get back for orders: ExecutionReports, rejects, drop copy and trade capture."""
