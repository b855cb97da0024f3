"""Forward the gRPC calls that a node cannot answer, so that a client needs only nodes' addresses.

    client --> any node --> the primary
    client --> any node --> a service's process
    client --> any node --> the primary --> a service's process, if only the primary reaches it

`router.py` decides, `relay.py` copies a call's bytes, and `connections.py` keeps the channels.

The forwarding node checks no credentials and decodes no order. The server that answers does both,
and applies its limits to the client, so a forwarded call is refused exactly as a direct one
(`exchange/rpc/access/call_source.py`). A call that a node has received from another node goes on
only to a service, and services forward nothing, so no call can travel in a circle.

Each server describes itself in a `ForwardingOffer`, over a connection that is authenticated
already. The offer holds its certificate, so forwarding needs no TLS settings of its own.
"""
