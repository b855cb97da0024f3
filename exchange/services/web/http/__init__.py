"""HTTP machinery: the listener, request guards, routing and the OpenAPI document."""
