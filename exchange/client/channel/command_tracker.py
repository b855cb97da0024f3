"""The state machine of the order senders: what is unsent, in flight or in doubt. It has no I/O.

    add ─▶ unsent ─ messages ─▶ sent ─ answer ─▶ done
              ▲                   │
              └───── requeue ─────┘     after a lost connection, as in doubt

Commands are encoded and numbered when they are added, and leave in that order. The owner decides
whether to send them again, and when to give up.
"""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

import msgspec

from exchange.api.v1 import order_service_pb2 as pb
from exchange.protocols.gateway_link.commands import (
    AnyCommand,
    PlainCommand,
    message_of,
    put_command,
    read_commands,
)

MESSAGE_BYTES_SPARE = 1024
COMMAND_BYTES_SPARE = 24
"""Tags, lengths and the request_no around a command in its message."""


class CommandMessage(msgspec.Struct, gc=False):
    """An encoded batch of order commands that the node admits together.

    It is fixed records, or an OrderSessionRequest.
    """

    raw: bytes
    is_fixed: bool
    first_no: int
    size: int

    def request(self) -> bytes:
        """As a serialized OrderSessionRequest."""
        return message_of(read_commands(self.raw), self.first_no) if self.is_fixed else self.raw


class PendingBatch[Tag](msgspec.Struct, eq=False):
    """A caller's batch of order commands in flight, with its results so far and its `tag`."""

    message: CommandMessage
    tag: Tag
    results: list[Any]
    is_in_doubt: bool = False


class CommandTracker[Tag]:
    """Tracks which of a caller's order commands are unsent, in flight or in doubt.

    It has no I/O, and outlasts connections.

    Attributes:
        sent: by their first request number, oldest first.
        unanswered: commands in `unsent` and `sent`.
    """

    def __init__(self) -> None:
        self.unsent: deque[PendingBatch[Tag]] = deque()
        self.sent: OrderedDict[int, PendingBatch[Tag]] = OrderedDict()
        self.unanswered = 0
        self._next_no = 1

    def encode(self, command: AnyCommand) -> CommandMessage:
        """Number one command."""
        number = self._next_no
        self._next_no += 1
        if isinstance(command, PlainCommand):
            try:
                return CommandMessage(command.record(), True, number, 1)  # noqa: FBT003
            except ValueError:  # as a message, it gets the node's usual refusal
                command = command.message()
        return CommandMessage(message_of((command,), number), False, number, 1)  # noqa: FBT003

    def split(
        self, commands: Iterable[AnyCommand | pb.OrderCommand], limits: pb.LogonAck
    ) -> Iterator[CommandMessage]:
        """Number any amount of commands. An OrderCommand keeps its own number."""
        commands_max, bytes_max = limits.commands_max, limits.message_bytes_max
        request, size, count = pb.OrderSessionRequest(), MESSAGE_BYTES_SPARE, 0
        for command in commands:
            if isinstance(command, PlainCommand):
                item_size = bytes_max  # a record shares no message with the others
            else:
                item_size = command.ByteSize() + COMMAND_BYTES_SPARE
            if count and (count >= commands_max or size + item_size > bytes_max):
                yield self._numbered(request, count)
                request, size, count = pb.OrderSessionRequest(), MESSAGE_BYTES_SPARE, 0
            if isinstance(command, PlainCommand):
                yield self.encode(command)
            else:
                put_command(request.commands.add(), self._next_no + count, command)
                size, count = size + item_size, count + 1
        if count:
            yield self._numbered(request, count)

    def _numbered(self, request: pb.OrderSessionRequest, count: int) -> CommandMessage:
        self._next_no += count
        return CommandMessage(request.SerializeToString(), False, self._next_no - count, count)  # noqa: FBT003

    def add(self, message: CommandMessage, tag: Tag) -> None:
        """Queue what `encode` or `split` gave."""
        self.unsent.append(PendingBatch(message, tag, []))
        self.unanswered += message.size

    def messages(self, commands_max: int, bytes_max: int) -> Iterator[CommandMessage]:
        """Take all unsent posts into flight, and join neighbours within these limits."""
        unsent, sent = self.unsent, self.sent
        while unsent:
            post = unsent.popleft()
            if not unsent:
                sent[post.message.first_no] = post
                yield post.message
                return
            raw, is_fixed, first_no, count = msgspec.structs.astuple(post.message)
            sent[first_no], parts = post, [raw]
            room = bytes_max - MESSAGE_BYTES_SPARE - len(raw)
            while unsent:
                more = unsent[0].message
                room -= len(more.raw) + COMMAND_BYTES_SPARE
                is_next = more.is_fixed == is_fixed and more.first_no == first_no + count
                if not is_next or room < 0 or count + more.size > commands_max:
                    break
                sent[more.first_no] = unsent.popleft()
                parts.append(more.raw)
                count += more.size
            yield CommandMessage(b"".join(parts), is_fixed, first_no, count)

    def answer(self, results: Sequence[Any]) -> list[PendingBatch[Tag]]:
        """Take the next results of a session. Returns the posts that they complete."""
        done, taken = [], 0
        while taken < len(results):
            post = next(iter(self.sent.values()))
            wanted = post.message.size - len(post.results)
            post.results += results[taken : taken + wanted]
            taken += wanted
            if taken <= len(results):
                done.append(self.settle(post.message.first_no))
        return done

    def settle(self, first_no: int) -> PendingBatch[Tag]:
        """Take a post out of flight."""
        post = self.sent.pop(first_no)
        self.unanswered -= post.message.size
        return post

    def settle_single(self, number: int) -> bool:
        """Take a command out of flight, if it is a post by itself."""
        post = self.sent.get(number)
        if post is None or post.message.size != 1:
            return False
        del self.sent[number]
        self.unanswered -= 1
        return True

    def requeue(self) -> None:
        """The connection is lost: what was in flight goes first on the next one, whole."""
        while self.sent:
            post = self.sent.popitem()[1]
            post.is_in_doubt, post.results = True, []
            self.unsent.appendleft(post)

    def drop(self, is_dropped: Callable[[Tag], object] = lambda _: True) -> list[PendingBatch[Tag]]:
        """Give up unsent posts, and return them."""
        dropped: list[PendingBatch[Tag]] = []
        for _ in range(len(self.unsent)):
            post = self.unsent.popleft()
            (dropped if is_dropped(post.tag) else self.unsent).append(post)
        self.unanswered -= sum(post.message.size for post in dropped)
        return dropped
