"""grpc.reflection.v1alpha, with its streams counted against the caller's limit."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable
from typing import Any

from grpc_reflection.v1alpha import reflection
from grpc_reflection.v1alpha.reflection_pb2 import ServerReflectionRequest, ServerReflectionResponse

from exchange.rpc.access.call_limits.callers import CallLimiter
from exchange.rpc.dispatch import strangers_call
from exchange.rpc.request_stream import RequestStream


class ReflectionService:
    """The servicer of gRPC server reflection, by which tools list the API.

    Args:
        services: full names of those that are told.
        callers: streams are counted there, by their host.
    """

    def __init__(self, services: Iterable[str], callers: CallLimiter) -> None:
        self._answers = reflection.aio.ReflectionServicer([*services, reflection.SERVICE_NAME])
        self._callers = callers

    async def ServerReflectionInfo(
        self, request_iterator: AsyncIterator[ServerReflectionRequest], context: Any
    ) -> AsyncIterator[ServerReflectionResponse]:
        """One answer for each question, in order."""
        questions = RequestStream(request_iterator)
        async with strangers_call(self._callers, context, questions):
            async for answer in self._answers.ServerReflectionInfo(questions, context):
                yield answer
