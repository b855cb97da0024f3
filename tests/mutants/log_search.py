"""Select the logs of `tests/fuzz/rare_paths.py`: `python -m tests.mutants.log_search`.

Every possible fault is planted in both engines' risk code. A log is kept if it is the first on
which some fault changes an event, the snapshot or a view. A test that compares the engines on that
log then finds the fault. The search ends with the list of faults for which it has no log; the
reference engine tries only the short ones.

Most logs show no new fault. So many faults are on at once, and a difference is traced by halves.
A fault can crash or hang, so it is on only in a forked process.
"""

from __future__ import annotations

import argparse
import ctypes
import gc
import importlib
import math
import mmap
import os
import random
import signal
import subprocess
import sys
import time
from contextlib import suppress
from itertools import count, islice
from pathlib import Path
from typing import NamedTuple

import msgspec

from exchange.engine.native import _core
from exchange.engine.port import NATIVE, REFERENCE
from exchange.model.layout import CodecError
from exchange.model.wire.codec import encode_entry
from tests.fuzz.rare_paths import FILE, Log, read_logs, write_logs
from tests.fuzz.shorten import shorten
from tests.fuzz.views import views_of
from tests.mutants import faults, log_sources, planting
from tests.tidy_source import ROOT

MOST_FAULTS = 1 << 14
IN_MEMORY = planting.Switches(
    f"""\
on = bytearray({MOST_FAULTS})
reached = bytearray({MOST_FAULTS})


def is_on(number):
    reached[number] = 1
    return on[number]
""",
    f"""#ifndef LOCKSTEP_MUTANT_SWITCH
#define LOCKSTEP_MUTANT_SWITCH
#include <type_traits>
#pragma GCC visibility push(default)
inline unsigned char mutants_on[{MOST_FAULTS}], mutants_reached[{MOST_FAULTS}];
#pragma GCC visibility pop
template <int number>
constexpr bool is_mutant_on() {{
  return !std::is_constant_evaluated() && (mutants_reached[number] = 1, mutants_on[number]);
}}
#endif
#line 1
""",
)
SHORT = 120
"""Commands in a log that is kept or varied as it is. A longer one is shortened first."""
SHORTEN_S = 0.7
VARIATIONS = 200
BOUNDARIES = 60


def size(log):
    return sum(len(entry.records) or 1 for entry in log.entries)


class Case(NamedTuple):
    """A log, with what the engine makes of it when every fault is off."""

    log: Log
    results: list
    reached: set[int]
    seconds: float


class PlantedEngine:
    """Runs logs on one engine with some of its faults on."""

    def __init__(self, name, numbers):
        self.name = name
        self._numbers = numbers
        if name == NATIVE:
            library = ctypes.CDLL(_core.__file__)
            array = ctypes.c_ubyte * MOST_FAULTS
            self._on = memoryview(array.in_dll(library, "mutants_on")).cast("B")
            self._reached = memoryview(array.in_dll(library, "mutants_reached")).cast("B")
        else:
            switch = importlib.import_module("mutant_switch")
            self._on, self._reached = switch.on, switch.reached
        self._progress = memoryview(mmap.mmap(-1, 16)).cast("q")

    def _results(self, log):
        engine = log.new_engine(self.name)
        for index, (ts_ns, records) in enumerate(log.entries, 1):
            yield engine.apply(encode_entry(index, 1, ts_ns, len(records), b"".join(records)))
        yield engine.snapshot(), engine.next_timer_ns(), views_of(engine, 0)

    def case(self, log):
        self._reached[:] = bytes(MOST_FAULTS)
        began = time.process_time()
        results = list(self._results(log))
        reached = {number for number in self._numbers if self._reached[number]}
        return Case(log, results, reached, time.process_time() - began)

    def _code_reached(self, log):
        self._reached[:] = bytes(MOST_FAULTS)
        for _ in islice(self._results(log), len(log.entries)):
            pass
        return bytes(self._reached)

    def boundary(self, log_at, far):
        """The logs of two neighbouring steps that reach different code, or none.

        A wrong comparison often shows only there, and chance seldom hits the place.
        """
        near = 0
        code = self._code_reached(log_at(near))
        if self._code_reached(log_at(far)) == code:
            return []
        while abs(far - near) > 1:
            middle = (near + far) // 2
            if self._code_reached(log_at(middle)) == code:
                near = middle
            else:
                far = middle
        return [log_at(near), log_at(far)]

    def _agrees(self, numbers, cases):
        gc.disable()  # a collection would copy every page of the parent
        for number in numbers:
            self._on[number] = 1
        for self._progress[0], case in enumerate(cases):
            if numbers and case.reached.isdisjoint(numbers):
                continue
            signal.setitimer(signal.ITIMER_PROF, 0.5 + 10 * case.seconds)
            results = self._results(case.log)
            for self._progress[1], expected in enumerate(case.results):
                if next(results) != expected:
                    return False
        return True

    def first_difference(self, numbers, cases):
        """The positions of the case and of the entry at which the faults first show, or None."""
        if child := os.fork():
            return tuple(self._progress) if os.waitpid(child, 0)[1] else None
        agrees = False
        try:
            agrees = self._agrees(numbers, cases)
        finally:
            os._exit(not agrees)


class Search:
    def __init__(self, name, planted, kept, seed):
        self.kept = kept
        self._planted = planted
        self._engine = PlantedEngine(name, planted)
        self._fastest = PlantedEngine(NATIVE, ())
        self._chance = random.Random(seed)
        self._groups = []  # of the faults that are left, and can be on together
        self._reaching = {number: [] for number in planted}  # the logs that reach a fault
        for number in planted:
            self._place(number, self._groups)

    def left(self):
        return sorted(number for group in self._groups for number in group)

    def is_reached(self, number):
        return bool(self._reaching[number])

    def check_repeats(self, logs):
        """Otherwise every fault would seem to show."""
        if self._engine.first_difference([], list(map(self._engine.case, logs))):
            raise SystemExit("a forked process gives other results, though no fault is on")

    def _place(self, number, groups):
        """A fault would hide those inside its expression, so they go into another group."""
        overlaps = self._planted[number].overlaps
        for group in groups:
            if not any(overlaps(self._planted[other]) for other in group):
                group.add(number)
                return
        self._groups.append({number})

    def _trace(self, group, suspects, case):
        """The suspects that show alone, each with the entry at which it does."""
        difference = suspects and self._engine.first_difference(suspects, [case])
        if not difference:
            return {}
        if len(suspects) == 1:
            return {suspects[0]: difference[1]}
        half = len(suspects) // 2
        shown = self._trace(group, suspects[:half], case) | self._trace(
            group, suspects[half:], case
        )
        if not shown:  # they show only together, and would do so on many logs
            for number in group.intersection(suspects[half:]):
                group.remove(number)
                self._place(number, [other for other in self._groups if other is not group])
        return shown

    def _shortened(self, log, holds):
        if size(log) <= SHORT:
            return log
        entries = shorten(log.entries, lambda some: holds(Log(log.rules, some)), SHORTEN_S)
        return Log(log.rules, entries)

    def _keep(self, case, shown):
        if case.log in self.kept:
            return

        def shows_all(log):
            case = self._engine.case(log)
            return case.reached >= shown.keys() and all(
                self._engine.first_difference([number], [case]) for number in shown
            )

        beginning = Log(case.log.rules, case.log.entries[: max(shown.values()) + 1])
        self.kept.append(self._shortened(beginning, shows_all))

    def examine(self, logs, *, may_vary=True):
        cases = [self._engine.case(log) for log in logs]
        for group in list(self._groups):
            waiting = cases
            while difference := self._engine.first_difference(group, waiting):
                case, *waiting = waiting[difference[0] :]
                if shown := self._trace(group, sorted(group & case.reached), case):
                    group.difference_update(shown)
                    self._keep(case, shown)
        for case in cases:
            for number in case.reached:
                if may_vary or not self._reaching[number]:
                    self._reaching[number].append(case.log)

    def _parent(self, number):
        """A short log that reaches the fault."""
        logs = self._reaching[number]
        log = min(self._chance.choices(logs, k=2), key=size)
        if size(log) > SHORT:
            log = min(logs, key=size)
        if size(log) > 3 * SHORT:
            logs.append(self._shortened(log, lambda x: number in self._engine.case(x).reached))
            return logs[-1]
        return log

    def vary(self):
        """Try variations of the logs that reach a few of the faults that are left."""
        targets = list(filter(self.is_reached, self.left()))
        parents = [self._parent(number) for number in self._chance.choices(targets, k=5)]
        before = len(self.kept)
        variations = [
            log_sources.variation(self._chance, parent, self._chance.choice(parents))
            for parent in parents
            for _ in range(VARIATIONS * SHORT // max(size(parent), SHORT) // len(parents))
        ]
        for parent in parents:
            for _ in range(BOUNDARIES * SHORT // max(size(parent), SHORT) // len(parents)):
                with suppress(CodecError):  # the number does not fit its field
                    variations += self._fastest.boundary(*log_sources.series(self._chance, parent))
        self.examine(variations, may_vary=False)
        self.examine(self.kept[before:])


def search(options, planted):
    corpus = options.checkout / FILE.relative_to(ROOT)
    kept = []
    scenarios = list(log_sources.scenario_logs())
    for name, suffix in ((NATIVE, "pp"), (REFERENCE, ".py")):
        own = {number: x for number, x in planted.items() if x.file.endswith(suffix)}
        found = Search(name, own, kept, options.seed)
        found.check_repeats(scenarios[::20])
        longest = math.inf if name == NATIVE else 3 * SHORT  # Python takes too long to trace
        logs = sorted([*scenarios, *kept, *read_logs()], key=size)
        found.examine([log for log in logs if size(log) <= longest])
        deadline = time.monotonic() + (20 if name == NATIVE else 40) * options.minutes
        for seed in count(options.seed * 10_000):
            print(f"\r{name}: {len(found.left())} of {len(own)} faults left ", end="", flush=True)
            if time.monotonic() > deadline:
                break
            found.vary()
            if seed % 10 == 0:
                write_logs(corpus, kept)
            if name == NATIVE:
                found.examine([log_sources.fuzzer_log(seed), *log_sources.adversary_logs(seed)])
        print()
        for number in found.left():
            note = "" if found.is_reached(number) else "  (not reached)"
            print(faults.describe(options.checkout, planted[number]) + note, flush=True)
        write_logs(corpus, kept)
    print(f"kept {len(kept)} logs with {sum(map(size, kept))} commands")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="selects the new logs (1)")
    parser.add_argument("--minutes", type=float, default=20, help="to look for new logs (20)")
    parser.add_argument("--checkout", type=Path, help=argparse.SUPPRESS)  # set in the copy
    options = parser.parse_args()
    if options.checkout:
        listed = (ROOT / "planted.json").read_bytes()
        return search(options, msgspec.json.decode(listed, type=dict[int, faults.Fault]))
    tree = ROOT / "build/log-search"
    folders = (faults.AREAS["native-risk"], faults.AREAS["python-risk"])
    possible = [fault for folder in folders for fault in faults.faults_in(ROOT, folder)]
    planting.copy_checkout(ROOT, tree)
    planted = planting.plant_and_build(ROOT, tree, dict(enumerate(possible)), IN_MEMORY)
    (tree / "planted.json").write_bytes(msgspec.json.encode(planted))
    command = [sys.executable, "-m", __spec__.name, f"--checkout={ROOT}", *sys.argv[1:]]
    status = subprocess.call(command, cwd=tree)
    if status < 0:
        print(f"\nsignal {-status} ended the search: an engine may crash with no fault on")
    return status


if __name__ == "__main__":
    sys.exit(main())
