"""Load on order sessions from a process of its own that is not itself the limit.

    python -m tests.bench.load_client --endpoint HOST:PORT --size 1000 --messages 50 --window 8

Requests are made, serialised and framed before the clock starts (`http2_stream.py`); of an answer
only its results are counted. One stream a member, `--window` messages in flight on each (closed
loop), or `--per-s` messages begun a second on all of them together (open loop; a latency then
counts from the time a message was due). Prints one line of JSON a run (`Run`). After the clock has
stopped every answer is read whole: a run in which one command was not carried out fails.
"""

from __future__ import annotations

import argparse
import itertools
import json
import selectors
import subprocess
import sys
import time
from collections import deque
from collections.abc import Iterator
from functools import partial
from typing import NamedTuple

from exchange.allocator import keep_memory
from exchange.api.v1 import market_data_service_pb2 as md
from exchange.api.v1 import order_service_pb2 as pb
from tests.bench.http2_stream import Http2Stream, message_frames
from tests.bench.load_reader import Field, LoadReader, class_of, first_message
from tests.bench.served_node import MEMBERS, OrderFlow

SESSION = "/exchange.api.v1.OrderService/OrderSession"
MEMBER_KEY = "lockstep-member"
RESULTS_FIELD = 3
NS_PER_S = 1_000_000_000
BOTH = selectors.EVENT_READ | selectors.EVENT_WRITE


class Run(NamedTuple):
    """One measured run; `latencies_ns`: of messages, from the write to the last of its results."""

    orders: int
    seconds: float
    cpu_seconds: float
    latencies_ns: list[int]

    @property
    def rate(self) -> float:
        """Acknowledged orders a second."""
        return self.orders / self.seconds


class Load(NamedTuple):
    """What to send: `messages` of `size` orders on each stream; `per_s` 0 = closed loop."""

    size: int
    messages: int
    window: int
    per_s: float = 0.0
    runs: int = 1
    seed: int = 1
    instruments: int = 1
    readers: int = 0


def run_load(endpoint: str, load: Load) -> list[Run]:
    """Put a load on a node from a process of its own. RuntimeError with its words if it fails."""
    options = [f"--{key.replace('_', '-')}={value}" for key, value in load._asdict().items()]
    done = subprocess.run(
        [sys.executable, "-m", "tests.bench.load_client", f"--endpoint={endpoint}", *options],
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode:
        raise RuntimeError(f"the load failed: {done.stderr}")
    return [Run(**json.loads(line)) for line in done.stdout.splitlines()]


_Counted = class_of(
    Field(name="results", number=RESULTS_FIELD, type=Field.TYPE_BYTES, label=Field.LABEL_REPEATED)
)
"""Takes results as they are, undecoded: reading it only counts them."""


class LoadStream:
    """One order session of one member; `load` it once or often, one after the other.

    Args:
        endpoint: of the node.
        member: who trades.
        flow: its orders.

    Attributes:
        readers: what the member follows beside the session; its executions first.
    """

    def __init__(self, endpoint: str, member: str, flow: OrderFlow) -> None:
        self.call = Http2Stream(endpoint, SESSION, {MEMBER_KEY: member})
        self._flow = flow
        self._reader_of = partial(LoadReader, endpoint, metadata={MEMBER_KEY: member})
        self.readers: list[LoadReader] = []
        self._answers: list[bytes] = []
        self._size = 0
        self._results = 0
        self._waiting: Iterator[list[bytes]] = iter(())
        self._begun: deque[int] = deque()
        self.latencies_ns: list[int] = []

    def log_on(self) -> None:
        """Open the session. RuntimeError if it is refused."""
        logon = pb.OrderSessionRequest(logon=pb.Logon())
        first = pb.OrderSessionResponse.FromString(first_message(self.call, logon))
        if not first.HasField("logon"):
            raise RuntimeError(f"no logon: {first}")

    def follow(self, symbol: str) -> None:
        """Subscribe to the member's executions, and to the trades and the book of an instrument."""
        self.readers = [
            self._reader_of(pb.SubscribeExecutionsRequest()),
            self._reader_of(md.SubscribeTradesRequest(symbol=symbol)),
            self._reader_of(md.SubscribeOrderBookRequest(symbol=symbol)),
        ]

    def last_exec_id(self) -> int:
        """Of the newest answer."""
        result = _Counted.FromString(self._answers[-1]).results[-1]
        return pb.CommandResult.FromString(result).reports[-1].exec_id

    def stay(self) -> None:
        """Answer the server's pings: it hangs up on who is silent, as one that makes orders is."""
        for reader in self.readers:
            reader.receive()
        if self.receive():
            raise RuntimeError("an answer to nothing")

    def make(self, messages: int, size: int) -> list[list[bytes]]:
        """Requests of `size` orders each, as the frames that they go out in."""
        made = []
        for _ in range(messages):
            request = pb.OrderSessionRequest()
            for number, order in enumerate(self._flow.take(size), 1):
                request.commands.add(request_no=number).submit.CopyFrom(order)
            made.append(message_frames(request.SerializeToString()))
        return made

    def load(self, tape: list[list[bytes]], size: int) -> None:
        """Take what to send next, `size` orders a message."""
        self._waiting, self._size = iter(tape), size
        self._answers, self.latencies_ns = [], []

    def send(self, began_ns: int, count: int) -> None:
        """Send up to so many of the next messages, in one write; their latency counts from then."""
        if messages := list(itertools.islice(self._waiting, count)):
            self._begun.extend([began_ns] * len(messages))
            self.call.queue(list(itertools.chain.from_iterable(messages)))

    def receive(self) -> int:
        """Take what has come; how many messages are answered by it."""
        answered = 0
        for answer in self.call.received():
            self._answers.append(answer)
            self._results += len(_Counted.FromString(answer).results)
            while self._results >= self._size:
                self._results -= self._size
                self.latencies_ns.append(time.perf_counter_ns() - self._begun.popleft())
                answered += 1
        return answered

    def check(self, expected: int) -> None:
        """Every command of the last run was carried out, else RuntimeError."""
        carried_out = 0
        for answer in self._answers:
            for result in pb.OrderSessionResponse.FromString(answer).results:
                if not result.reports or result.reports[0].reject_reason:
                    raise RuntimeError(f"not carried out: {result}")
                carried_out += 1
        if carried_out != expected:
            raise RuntimeError(f"{carried_out} results for {expected} commands")


class LoadLoop:
    """Drives all streams from one thread."""

    def __init__(self, streams: list[LoadStream]) -> None:
        self._streams = streams
        self._selector = selectors.DefaultSelector()
        for stream in streams:
            self._selector.register(stream.call, selectors.EVENT_READ, stream)
            for reader in stream.readers:
                self._selector.register(reader.call, selectors.EVENT_READ, reader)

    def closed(self, window: int, messages: int) -> None:
        """Keep `window` messages in flight on each stream until so many are answered in all."""
        for stream in self._streams:
            self._send(stream, time.perf_counter_ns(), window)
        while messages > 0:
            for stream, answered in self._answers(None):
                messages -= answered
                self._send(stream, time.perf_counter_ns(), answered)

    def open(self, per_s: float, messages: int) -> None:
        """Send the messages when they are due, `per_s` a second on all streams together."""
        began = time.perf_counter_ns()
        due = ((began + int(n * NS_PER_S / per_s), n % len(self._streams)) for n in range(messages))
        at_ns, turn = next(due)
        while messages > 0:
            while at_ns <= time.perf_counter_ns():
                self._send(self._streams[turn], at_ns)
                at_ns, turn = next(due, (sys.maxsize, 0))
            wait_s = min((at_ns - time.perf_counter_ns()) / NS_PER_S, 1)
            messages -= sum(answered for _, answered in self._answers(max(wait_s, 0)))

    def until_told(self) -> None:
        """Read on until the members who follow their executions have those of their last order."""
        for stream in self._streams:
            if stream.readers:
                last = stream.last_exec_id()
                while stream.readers[0].seq < last:
                    list(self._answers(None))

    def _send(self, stream: LoadStream, began_ns: int, count: int = 1) -> None:
        stream.send(began_ns, count)
        if stream.call.is_full:
            self._selector.modify(stream.call, BOTH, stream)

    def _answers(self, timeout: float | None) -> Iterator[tuple[LoadStream, int]]:
        for key, events in self._selector.select(timeout):
            stream: LoadStream | LoadReader = key.data
            if isinstance(stream, LoadReader):
                stream.receive()
                continue
            if events & selectors.EVENT_WRITE:
                stream.call.flush()
                if not stream.call.is_full:
                    self._selector.modify(stream.call, selectors.EVENT_READ, stream)
            if events & selectors.EVENT_READ:
                yield stream, stream.receive()


def measure(endpoint: str, load: Load) -> None:
    """Run and print."""
    streams = []
    for number, member in enumerate(MEMBERS):
        seed = load.seed + number  # in the names of the orders: another process uses others
        side = ("buy", "sell")[number % 2]  # half of the members trade with the other half
        flow = OrderFlow(f"{member}-{seed}-", seed, (side,), load.instruments)
        streams.append(LoadStream(endpoint, member, flow))
        streams[-1].log_on()
        if number < load.readers:
            streams[-1].follow(f"I{1 + number % load.instruments}")
    loop = LoadLoop(streams)
    for _ in range(load.runs):
        for stream in streams:
            tape = []
            for _ in range(load.messages):
                tape += stream.make(1, load.size)
                for other in streams:
                    other.stay()
            stream.load(tape, load.size)
        messages = len(streams) * load.messages
        began, cpu_began = time.perf_counter(), time.process_time()
        if load.per_s:
            loop.open(load.per_s, messages)
        else:
            loop.closed(load.window, messages)
        loop.until_told()
        seconds, cpu_seconds = time.perf_counter() - began, time.process_time() - cpu_began
        for stream in streams:
            stream.check(load.messages * load.size)
        latencies_ns = [sample for stream in streams for sample in stream.latencies_ns]
        run = Run(messages * load.size, seconds, cpu_seconds, latencies_ns)
        sys.stdout.write(json.dumps(run._asdict()) + "\n")
        sys.stdout.flush()
    for stream in streams:
        stream.call.close()


def main() -> None:
    """Measure as the arguments say."""
    parser = argparse.ArgumentParser("python -m tests.bench.load_client", description=__doc__)
    parser.add_argument("--endpoint", required=True)
    parser.add_argument("--size", type=int, required=True, help="commands in a message")
    parser.add_argument("--messages", type=int, required=True, help="of each stream in a run")
    parser.add_argument("--window", type=int, required=True, help="in flight on a stream")
    parser.add_argument("--per-s", type=float, default=0.0, help="messages a second; 0 = closed")
    parser.add_argument("--runs", type=int, default=1)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--instruments", type=int, default=1, help="I1, I2, ... in turns")
    parser.add_argument("--readers", type=int, default=0, help="members who follow streams")
    options = vars(parser.parse_args())
    keep_memory()
    measure(options.pop("endpoint"), Load(**options))


if __name__ == "__main__":
    main()
