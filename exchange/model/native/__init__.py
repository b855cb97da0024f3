"""The native event scanner behind `exchange.model.event_scan`."""
