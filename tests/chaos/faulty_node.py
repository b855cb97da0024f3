"""A node with a fault built in, for `test_*_catches.py`: `faulty_node.py FAULT node.toml`.

| fault        | what is wrong                                                             |
|--------------|---------------------------------------------------------------------------|
| none         | nothing                                                                   |
| early-answer | commands are acknowledged before their entry is in the log                |
| lost-tail    | a start loses the newest entries, as a disk that lied about a flush would |
| gone         | it starts once, and never again                                           |
| forgetful    | used cl_ord_ids are forgotten, so a command sent again is carried out again |
| believing    | entries are stamped with what the machine's clock says, also when it goes back |
| patient      | a primary whose disk hangs keeps its place                                |
| careless     | a flush that failed is taken for one that did not                         |
| reckless     | with one copy of the log left it acknowledges, whatever was agreed        |
| unfenced     | a primary that is cut off keeps its lease, and commits alone              |
| unflushed    | the write-ahead log is never flushed, which only a power cut shows        |
"""

from __future__ import annotations

import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Literal
from unittest import mock

import msgspec

from exchange.config.node_config import load_config
from exchange.engine.reference.engine import ReferenceEngine
from exchange.node.composition import serve
from exchange.node.market import engine_recovery
from exchange.sequencer.committer import Committer
from exchange.sequencer.sequencer import Draft, Sequencer
from replication.protocol.node_state import NodeState
from replication.protocol.primary import Primary
from storage import wal
from storage.data_directory import DataDirectory
from storage.env import WriteTransaction
from storage.errors import DiskFaultError
from storage.journal import LmdbJournal
from storage.marker import MARKER_FILE

WRITE_S = 0.02
LOST_ENTRIES = 5


def replace(owner: object, name: str, faulty: object) -> None:
    """Raise if `name` is gone: a plain assignment would leave a sound node."""
    mock.patch.object(owner, name, faulty).start()


def early_answer() -> None:
    """Turn the order of log and answer around, and let the log take its time."""
    next_work = Committer._next  # noqa: SLF001 - the very place

    def answer_first(self: Committer) -> Any:
        work = next_work(self)
        if work and isinstance(draft := work.args[0], Draft):
            self._applier.apply([draft])
            time.sleep(WRITE_S)
        return work

    replace(Committer, "_next", answer_first)


def lost_tail() -> None:
    """Cut the newest entries off before the node looks."""
    open_directory = DataDirectory.open.__func__  # type: ignore[attr-defined]

    def open_and_cut(cls: type[DataDirectory], path: Path, **settings: object) -> DataDirectory:
        data: DataDirectory = open_directory(cls, path, **settings)
        first_lost = max(data.journal.last_index - LOST_ENTRIES + 1, data.journal.first_index)
        data.journal.truncate_suffix(first_lost, data.quarantine_path, "the fault of this test")
        return data

    replace(DataDirectory, "open", classmethod(open_and_cut))


def gone() -> None:
    """Come back from nothing."""
    open_directory = DataDirectory.open.__func__  # type: ignore[attr-defined]

    def open_once(cls: type[DataDirectory], path: Path, **settings: object) -> DataDirectory:
        if (path / MARKER_FILE).exists():
            sys.exit("the fault of this test")
        data: DataDirectory = open_directory(cls, path, **settings)
        return data

    replace(DataDirectory, "open", classmethod(open_once))


def forgetful() -> None:
    """Forget every used cl_ord_id before each entry."""
    apply = ReferenceEngine.apply

    def forget_and_apply(self: ReferenceEngine, entry: bytes) -> bytes:
        self._state.remembered_orders.clear()
        return apply(self, entry)

    replace(ReferenceEngine, "apply", forget_and_apply)
    replace(engine_recovery, "build_engine", lambda _: ReferenceEngine())


def believing() -> None:
    """Stamp the next entry with the machine's time, whatever the newest one has."""
    draft = Sequencer.draft

    def draft_now(self: Sequencer, now_ns: int, timer_ns: int | None) -> Draft | None:
        now_ns = self._last_ts_ns = time.time_ns()
        return draft(self, now_ns, timer_ns)

    replace(Sequencer, "draft", draft_now)


def patient() -> None:
    """Never look at how long a flush takes."""

    def look_away(self: Primary, **_: bool) -> None:
        pass

    replace(Primary, "_watch_disk", look_away)


def careless() -> None:
    """Take every failed transaction, and every failed write of the log, for a good one."""
    leave = WriteTransaction.__exit__

    def leave_content(self: WriteTransaction, *why: Any) -> Literal[False]:
        with suppress(DiskFaultError):
            leave(self, *why)
        self._env._fault = None  # noqa: SLF001 - the very place
        return False

    def write_content(self: LmdbJournal, write: Any, *arguments: Any) -> Any:
        with suppress(OSError):
            return write(*arguments)
        return None

    replace(WriteTransaction, "__exit__", leave_content)
    replace(LmdbJournal, "on_disk", write_content)


def reckless() -> None:
    """One copy is always enough."""
    replace(NodeState, "one_copy_is_enough", property(lambda _: True))


def unfenced() -> None:
    """Wait for no other copy, and never lose the lease."""

    def lasting_lease(self: Primary) -> int:
        return self._state.now_ns + self._state.timing.lease

    replace(Primary, "counted_members", lambda _: [])
    replace(Primary, "lease_until_ns", lasting_lease)


def unflushed() -> None:
    """Leave each append in the page cache."""
    replace(wal.WriteAheadLog, "flush", lambda _: None)


FAULTS = {
    "none": lambda: None,
    "early-answer": early_answer,
    "lost-tail": lost_tail,
    "gone": gone,
    "forgetful": forgetful,
    "believing": believing,
    "patient": patient,
    "careless": careless,
    "reckless": reckless,
    "unfenced": unfenced,
    "unflushed": unflushed,
}
OF_THE_PYTHON_PATH = {"early-answer", "forgetful", "believing", "careless", "unfenced", "unflushed"}
"""The native path would go around these."""

if __name__ == "__main__":
    FAULTS[sys.argv[1]]()
    path = "python" if sys.argv[1] in OF_THE_PYTHON_PATH else "auto"
    sys.exit(serve(msgspec.structs.replace(load_config(Path(sys.argv[2])), order_path=path)))
