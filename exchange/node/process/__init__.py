"""Process concerns: fail-stop, CPU affinity and clock health."""
