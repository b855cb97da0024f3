"""HTTP machinery: the listener, routing and the OpenAPI document."""
