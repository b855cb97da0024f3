"""Print a log from a release's own fuzzer, with digests of what that release made of it.

Run it with the release's packages: `fuzz_log.py RULES_VERSION SEED COMMANDS`.
"""

from __future__ import annotations

import sys

import msgspec
import xxhash

from exchange.engine.build import build_engine
from exchange.model.codec import encode_command, encode_entry
from exchange.model.command import EpochStarted
from tests.fuzz import course
from tests.fuzz.steps import Entry

SNAPSHOT_EVERY = 100
RECORDED_SEEDS = {
    9: (0, 1, 2, 3, 5, 11),
    10: (3, 4, 5, 8, 10, 23),
    11: (9, 4, 5, 11, 14, 15, 16),
    12: (96, 4, 5, 9, 11, 16, 26, 79),
}
"""By rules version. Between them: assets, retirement, moves of symbols and an upgrade with orders
open; from version 10 also forks, id scopes, margin and perpetuals; from 11 also order lists and
sub-accounts; from 12 also fences, moving prices, deliverables and hedge mode."""


def rows(rules, seed, commands):
    """Each entry, the digest of its events, and now and then that of the snapshot after it."""
    steps = course.run_course(seed, commands, make=lambda _: build_engine("auto")).steps
    entries = [one for one in steps if isinstance(one, Entry)]
    opening = (encode_command(EpochStarted(1, "n1")),)
    if rules == 8:
        entries.insert(0, Entry(0, opening))
    elif entries[0].records[:1] != opening:  # otherwise the course activates the rules on its way
        from exchange.model.rules_version import ActivateRules

        entries.insert(0, Entry(0, (*opening, encode_command(ActivateRules(rules, "first", "op")))))
    engine = build_engine("auto")
    for no, step in enumerate(entries, 1):
        entry = encode_entry(no, 1, step.ts_ns, len(step.records), b"".join(step.records))
        events = xxhash.xxh32_digest(engine.apply(entry))
        is_due = no % SNAPSHOT_EVERY == 0 or no == len(entries)
        yield entry, events, xxhash.xxh3_128_digest(engine.snapshot()) if is_due else None


if __name__ == "__main__":
    sys.stdout.buffer.write(msgspec.msgpack.encode(list(rows(*map(int, sys.argv[1:])))))
