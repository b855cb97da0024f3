"""The build cache gives back exactly what was stored, or nothing."""

from __future__ import annotations

import os
import random

from exchange.native import build_cache
from exchange.native.build_cache import BuildCache


def test_any_damage_is_a_reported_miss(tmp_path, seed):
    rng = random.Random(seed)
    reports = []
    cache = BuildCache(tmp_path, reports.append)
    cache.store("other", b"another module")
    cache.store("key", module := rng.randbytes(100))
    entry, other = sorted(tmp_path.iterdir())
    sound = entry.read_bytes()
    damaged = [other.read_bytes(), sound + b"\0", bytes(len(sound))]
    for offset in range(len(sound)):
        flipped = bytearray(sound)
        flipped[offset] ^= 1 << rng.randrange(8)
        damaged += [flipped, sound[:offset]]

    for content in damaged:
        entry.write_bytes(content)
        assert cache.load("key") is None
        assert reports.pop() == f"ignoring the damaged cache entry {entry}"
    cache.store("key", module)
    assert cache.load("key") == module


def test_the_entries_used_longest_ago_are_evicted_and_no_other_file(tmp_path, monkeypatch):
    monkeypatch.setattr(build_cache, "SIZE_LIMIT", 2500)
    cache = BuildCache(tmp_path, print)
    (tmp_path / "notes.txt").write_bytes(bytes(5000))
    for second, key in enumerate("ab"):
        cache.store(key, bytes(1000))
        os.utime(next(tmp_path.glob(f"{key}.*")), (second, second))

    cache.load("a")
    cache.store("c", bytes(1000))

    assert sorted(path.stem for path in tmp_path.iterdir()) == ["a", "c", "notes"]


def test_an_unusable_folder_is_reported_and_fails_nothing(tmp_path):
    (tmp_path / "file").touch()
    reports = []
    cache = BuildCache(tmp_path / "file" / "cache", reports.append)

    cache.store("key", b"module")

    assert cache.load("key") is None
    assert "set LOCKSTEP_BUILD_CACHE to a writable folder" in reports.pop()
