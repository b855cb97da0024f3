"""A grpcio server that answers each message of an order session unread. It prints its port."""

from __future__ import annotations

import grpc
import uvloop

from exchange.api.v1 import order_service_pb2 as pb

ACCEPTED = pb.OrderSessionResponse(results=[{"reports": [{"order_id": 1}]}]).SerializeToString()


async def order_session(_, context):
    answer = b""  # to the logon
    while await context.read() is not grpc.aio.EOF:
        await context.write(answer)
        answer = ACCEPTED


async def serve():
    methods = {"OrderSession": grpc.stream_stream_rpc_method_handler(order_session)}
    service = grpc.method_handlers_generic_handler("exchange.api.v1.OrderService", methods)
    server = grpc.aio.server(handlers=[service])
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    print(port, flush=True)
    await server.wait_for_termination()


if __name__ == "__main__":
    uvloop.run(serve())
