"""ReferenceDataService: the instruments, with phase and last trade."""

from __future__ import annotations

from exchange.api.v1 import reference_data_service_pb2 as pb
from exchange.engine.port import Engine, InstrumentView
from exchange.errors import InvariantViolation
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate.admin import describe_instrument
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.named import named_instrument
from exchange.rpc.translate.page_token import decode_page_token, encode_page_token, page_size

FILTER = "instruments"


class ReferenceDataServicer:
    """The gRPC servicer that lists instruments, with their phase and last trade."""

    def __init__(self, core: Core) -> None:
        self._core = core

    async def GetInstrument(
        self, request: pb.GetInstrumentRequest, call: Call
    ) -> pb.GetInstrumentResponse:
        number = named_instrument(self._core.directory, request.symbol).instrument_id
        view = await self._core.query(lambda engine: engine.instrument(number))
        if view is None:
            raise InvariantViolation("NAMED_INSTRUMENT_UNKNOWN", number=number)
        return pb.GetInstrumentResponse(
            header=response_header(self._core),
            instrument=describe_instrument(view, self._core.directory),
        )

    async def ListInstruments(
        self, request: pb.ListInstrumentsRequest, call: Call
    ) -> pb.ListInstrumentsResponse:
        """Instruments by id, page by page."""
        size = page_size(request.page_size)
        after = decode_page_token(request.page_token, FILTER)

        def read(engine: Engine) -> list[InstrumentView]:  # ids are counted from 1, without gaps
            found = map(engine.instrument, range(after + 1, after + size + 2))
            return [view for view in found if view is not None]

        rows = await self._core.query(read)
        token = ""
        if len(rows) > size:
            token = encode_page_token(rows[size - 1].instrument.instrument_id, FILTER)
        return pb.ListInstrumentsResponse(
            header=response_header(self._core),
            instruments=await self._core.feeds.read_scheduler.read(
                describe_instrument(row, self._core.directory) for row in rows[:size]
            ),
            next_page_token=token,
        )
