"""The native event scanner behind `exchange.model.batches.event_scan`."""
