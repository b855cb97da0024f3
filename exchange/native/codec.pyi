from collections.abc import Callable, Iterable, Sequence

def ouch_orders(
    data: bytes | bytearray, limit: int, prefix: str, template: Callable[[bytes], bytes], /
) -> tuple[int, bytes, int]: ...
def ouch_fanout[Receiver](
    batch: bytes,
    logins: dict[bytes, list[tuple[int, Callable[[bytes], bytes], Receiver]]],
    cancel_codes: bytes,
    /,
) -> list[tuple[Receiver, bytes | None, int]]: ...
def ouch_reports(
    batch: bytes,
    member_id: int,
    prefix: str,
    template: Callable[[bytes], bytes],
    cancel_codes: bytes,
    /,
) -> list[bytes | int]: ...

class Codec:
    def reason(self, number: int, text: str, /) -> None: ...
    def limits(self, instrument_id: int, since_seq: int, rows: bytes, /) -> None: ...
    def instrument(self, instrument_id: int, symbol: str, /) -> None: ...
    def account(self, account_id: int, member_id: int, name: str, /) -> None: ...
    def decode(
        self, raw: bytes, member_id: int, session_id: int, refers_unknown_symbols: bool, /
    ) -> tuple[bool | None, bytes, bytes, int, list[tuple[int, bytes]], frozenset[int]] | None: ...
    def encode(
        self,
        request_nos: bytes | memoryview,
        refused: Sequence[tuple[int, str, str, str, int]],
        mass_cancels: Iterable[int],
        batch: bytes | None,
        first_command_no: int,
        member_id: int,
        bytes_max: int,
        reports_max: int,
        /,
    ) -> list[bytes] | None: ...
    def executions(
        self, raw: bytes, member_id: int, log_index: int, ts_ns: int, /
    ) -> bytes | None: ...
    def trades(
        self, raw: bytes, instrument_id: int, log_index: int, ts_ns: int, /
    ) -> bytes | None: ...
