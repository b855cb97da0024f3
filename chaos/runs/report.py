"""Print results and merge them into `var/chaos/latest.json`, one object per kind of run."""

from __future__ import annotations

import json
import math
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from statistics import fmean
from typing import Any

from chaos.checks.checker import VIOLATIONS_MAX, Violation
from chaos.rig.order_paths import NATIVE
from chaos.runs.behind import GOAL_S, BehindSummary
from chaos.runs.cluster_run import ClusterSummary, NodeDigest
from chaos.runs.dr_move import DrSummary
from chaos.runs.kill9 import Kill9Summary
from storage.durable import write_durably

KILLED = ("kill_primary",)
PARTITIONED = ("isolate_primary", "deafen_primary", "mute_primary")
PLANNED = ("transfer",)
STOPPED = ("pause_primary",)
GOALS_MS = {"kill -9": (600, 1500), "silent partition": (None, 2500), "planned switch": (None, 300)}
"""Goal of p50 and of p99 (for a planned switch: of every one)."""

FIVE_NINES_S = 365.25 * 86_400 / 100_000
"""The downtime in a year that 99.999 % allows."""


@dataclass(slots=True)
class DaySummary:
    """The result of a simulated trading day under faults.

    It is defined here because `chaos.day` needs the services' extras.

    Attributes:
        orders: accepted.
        trades: that stand after busts.
        transfers, moves: of funds and of symbols between shards.
        lost: by disaster, the orders and trades that it lost after every interface had them.
        rows: how many each source holds: one per trade, or one per side that it may see.
        fix_requests: by order path, the most that one run of the FIX gateway took.
    """

    seed: int
    shards: int
    faults: Counter[str] = field(default_factory=Counter)
    orders: int = 0
    trades: int = 0
    transfers: int = 0
    moves: int = 0
    lost: dict[str, tuple[int, int]] = field(default_factory=dict)
    rows: dict[str, int] = field(default_factory=dict)
    violations: list[Violation] = field(default_factory=list)
    seconds: float = 0.0
    fix_requests: Counter[str] = field(default_factory=Counter)


@dataclass(slots=True)
class FailoverSummary:
    """What clients saw of failovers. `gaps_ms` is by fault, then by "cluster" or protocol."""

    gaps_ms: dict[str, dict[str, list[float]]] = field(default_factory=dict)
    orders: int = 0
    violations: list[Violation] = field(default_factory=list)
    seconds: float = 0.0


def percentile(values: Sequence[float], share: float) -> float:
    """The smallest value that at least `share` of the values do not exceed; 0.0 of none."""
    ordered = sorted(values)
    return ordered[max(math.ceil(share * len(ordered)) - 1, 0)] if ordered else 0.0


def failovers(summary: ClusterSummary) -> dict[str, dict[str, float]]:
    """n, p50, p99 and max in milliseconds, by what made another node lead."""
    groups = {
        "kill -9": KILLED,
        "silent partition": PARTITIONED,
        "stopped process": STOPPED,
        "planned switch": PLANNED,
    }
    found: dict[str, dict[str, float]] = {}
    for group, names in groups.items():
        values = [value * 1000 for name in names for value in summary.switches_s.get(name, ())]
        if values:
            found[group] = {
                "n": len(values),
                "p50_ms": round(percentile(values, 0.5), 1),
                "p99_ms": round(percentile(values, 0.99), 1),
                "max_ms": round(max(values), 1),
            }
    return found


def cluster_table(summary: ClusterSummary) -> str:
    """A run over a cluster, for people."""
    faults = ", ".join(f"{count} {name}" for name, count in sorted(summary.faults.items()))
    rows = [
        ("faults", f"{summary.faults.total()} ({faults})"),
        ("entries in the log", f"{summary.entries}, epoch {summary.epoch}"),
        ("cut, in quarantine", f"{summary.cut_entries} entries"),
        ("acknowledged", f"{summary.acknowledged}"),
        ("lost", _found_in_log(summary.lost, summary)),
        ("duplicated", _found_in_log(summary.duplicated, summary)),
        ("digests", _digest_verdict(summary)),
        ("digests against the replay", _replayed_digests(summary)),
        ("sent again", f"{summary.resent}"),
        ("OUCH messages", f"{summary.ouch_messages}"),
        ("OUCH sessions", f"{summary.ouch_resumed} resumed, {summary.ouch_gaps} past retention"),
        ("commands served natively", _native_share(summary.commands_by_path)),
        ("faults by order path", ", ".join(f"{n} {x}" for x, n in summary.faults_by_path.items())),
        ("whole again, p50 and max", _seconds(summary.whole_s)),
        ("seconds", f"{summary.seconds:.1f}"),
        ("seed", f"{summary.seed}"),
        ("violations", f"{len(summary.violations)}"),
    ]
    lines = [f"{name:<28}{value}" for name, value in rows]
    for group, told in failovers(summary).items():
        goal = GOALS_MS.get(group)
        against = "" if goal is None else f"   goal {_goal(goal)}"
        lines.append(
            f"{'failover, ' + group:<28}n {told['n']:.0f}, p50 {told['p50_ms']:.0f} ms, "
            f"p99 {told['p99_ms']:.0f} ms, max {told['max_ms']:.0f} ms{against}"
        )
    lines += [f"  {violation.invariant}: {violation.text}" for violation in summary.violations]
    return "\n".join([*lines, ""])


def availability_table(summary: ClusterSummary) -> str:
    """The seconds that each fault cost a client, above the table of the whole run."""
    lines = [
        f"{label:<28}n {len(lost)}, mean {fmean(lost):.2f} s, max {max(lost):.2f} s"
        for label, lost in sorted(summary.stalls_s.items())
    ]
    every = [seconds for lost in summary.stalls_s.values() for seconds in lost]
    if any(every):
        mean_s = fmean(every)
        fitting = f"{int(FIVE_NINES_S / mean_s)} faults a year fit into 99.999 %"
        lines.append(f"{'lost per fault':<28}{mean_s:.2f} s, so {fitting}")
    return "\n".join([*lines, cluster_table(summary)])


def split_brain_table(summary: ClusterSummary) -> str:
    """The verdict of `make split-brain`."""
    rows = [
        ("orders acknowledged", f"{summary.acknowledged} (with cancels and replaces)"),
        ("orders lost", _found_in_log(summary.lost, summary)),
        ("orders doubled", _found_in_log(summary.duplicated, summary)),
        *(
            (f"digest of {name}", f"{digest.state} at entry {digest.log_index}")
            for name, digest in summary.digests.items()
        ),
        ("digests", _digest_verdict(summary)),
        ("result", "FAILED" if summary.violations else "passed"),
    ]
    lines = [f"{name:<21}{value}" for name, value in rows]
    lines += [f"  {violation.invariant}: {violation.text}" for violation in summary.violations]
    return "\n".join(["", *lines, ""])


def kill9_table(summary: Kill9Summary) -> str:
    """A run over one node, for people."""
    recoveries = sorted(summary.recoveries_s) or [0.0]
    kills = ", ".join(f"{count} {moment}" for moment, count in sorted(summary.kills.items()))
    rows = [
        ("kills", f"{summary.kills.total()} ({kills})"),
        ("commands in the log", f"{summary.commands} in {summary.entries} entries"),
        ("acknowledged, all found", f"{summary.acknowledged}"),
        ("sent again by traders", f"{summary.resent}"),
        ("answered as a repeat", f"{summary.repeated}"),
        ("replays from genesis", f"{summary.full_replays}"),
        ("restart, median and longest", _seconds(recoveries)),
        ("seconds", f"{summary.seconds:.1f}"),
        ("seed", f"{summary.seed}"),
        ("violations", f"{len(summary.violations)}"),
    ]
    lines = [f"{name:<28}{value}" for name, value in rows]
    lines += [f"  {violation.invariant}: {violation.text}" for violation in summary.violations]
    return "\n".join([*lines, ""])


def dr_table(summary: DrSummary) -> str:
    """A move to the dr node, for people."""
    roles = ", ".join(f"{name} {told}" for name, told in summary.roles.items())
    rows = [
        ("acknowledged before", f"{summary.acknowledged_before}"),
        ("lost of these", f"{summary.lost} (bound: {summary.bound})"),
        ("acknowledged after", f"{summary.acknowledged_after}"),
        ("promoted in", f"{summary.promoted_s * 1000:.0f} ms"),
        ("old nodes, come back", roles),
        ("failed back to", summary.led_at_last),
        ("seconds", f"{summary.seconds:.1f}"),
        ("violations", f"{len(summary.violations)}"),
    ]
    lines = [f"{name:<28}{value}" for name, value in rows]
    lines += [f"  {violation.invariant}: {violation.text}" for violation in summary.violations]
    return "\n".join([*lines, ""])


def behind_table(summary: BehindSummary) -> str:
    """A standby that caught up, for people."""
    memory = ", ".join(f"{name} {size >> 20} MiB" for name, size in summary.memory_bytes.items())
    rows = [
        ("commands it lacked", f"{summary.commands} in {summary.entries} entries"),
        ("log it lacked", f"{summary.log_bytes >> 20} MiB"),
        ("by", "snapshot" if summary.by_snapshot else "log"),
        ("in sync after", f"{summary.in_sync_s:.1f} s"),
        ("all of it applied after", f"{summary.level_s:.1f} s   goal {GOAL_S:g} s"),
        ("longest wait of a client", f"{summary.gap_s * 1000:.0f} ms"),
        ("memory at the end", memory),
        ("seconds", f"{summary.seconds:.1f}"),
        ("violations", f"{len(summary.violations)}"),
    ]
    lines = [f"{name:<28}{value}" for name, value in rows]
    lines += [f"  {violation.invariant}: {violation.text}" for violation in summary.violations]
    return "\n".join([*lines, ""])


def failover_table(summary: FailoverSummary) -> str:
    """The gaps at clients, for people."""
    lines = ["gap in ms: median (longest)"]
    for fault, gaps in summary.gaps_ms.items():
        cells = (f"{who} {percentile(ms, 0.5):.0f} ({max(ms):.0f})" for who, ms in gaps.items())
        lines.append(f"{fault:<12}" + "".join(f"{cell:<22}" for cell in cells).rstrip())
    lines.append(
        f"{summary.orders} orders in {summary.seconds:.1f} s, {len(summary.violations)} violations"
    )
    lines += [f"  {violation.invariant}: {violation.text}" for violation in summary.violations]
    return "\n".join([*lines, ""])


def day_table(summary: DaySummary) -> str:
    """A trading day, for people."""
    faults = ", ".join(f"{count} {name}" for name, count in sorted(summary.faults.items()))
    rows = [
        ("faults", f"{summary.faults.total()} ({faults})"),
        ("between shards", f"{summary.transfers} transfers, {summary.moves} symbol moves"),
        *(
            (f"lost in the {name}", f"at least {orders} orders and {trades} trades")
            for name, (orders, trades) in summary.lost.items()
        ),
        ("orders", f"{summary.orders}"),
        ("FIX requests by path", ", ".join(f"{n} {x}" for x, n in summary.fix_requests.items())),
        ("trades in the log", f"{summary.trades}"),
        *((f"  {name}", f"{count} rows") for name, count in summary.rows.items()),
        ("seconds", f"{summary.seconds:.1f}"),
        ("seed", f"{summary.seed}"),
        ("violations", f"{len(summary.violations)}"),
    ]
    lines = [f"{name:<28}{value}" for name, value in rows]
    lines += [f"  {violation.invariant}: {violation.text}" for violation in summary.violations]
    return "\n".join([*lines, ""])


def write(path: Path, kind: str, content: Mapping[str, Any]) -> None:
    """Put what a run of `kind` found into the file, beside what other kinds found."""
    try:
        before = json.loads(path.read_text("utf-8"))
    except OSError, ValueError:
        before = {}  # A missing or foreign report is replaced.
    known = before.get("runs") if isinstance(before, dict) else None
    runs = {**known, kind: content} if isinstance(known, dict) else {kind: content}
    path.parent.mkdir(parents=True, exist_ok=True)
    write_durably(path, (json.dumps({"runs": runs}, indent=2) + "\n").encode())


def content_of(
    summary: Kill9Summary
    | ClusterSummary
    | DrSummary
    | BehindSummary
    | DaySummary
    | FailoverSummary,
) -> dict[str, Any]:
    """A summary as JSON has it."""
    content = {name: getattr(summary, name) for name in summary.__slots__}
    content["violations"] = [one._asdict() for one in summary.violations]
    if isinstance(summary, ClusterSummary):
        content["digests"] = {name: one._asdict() for name, one in summary.digests.items()}
        content["failover"] = failovers(summary)
        content["goals_ms"] = {
            name: {"p50": goal[0], "p99": goal[1]} for name, goal in GOALS_MS.items()
        }
    return content


def _found_in_log(count: int, summary: ClusterSummary) -> str:
    """A count of lost or duplicated commands, with its limits if the check was not complete."""
    if summary.checked < summary.acknowledged:
        return f"{count} of the {summary.checked} that could be checked"
    return f"at least {count}" if len(summary.violations) >= VIOLATIONS_MAX else f"{count}"


def _digest_verdict(summary: ClusterSummary) -> str:
    nodes_by_digest: defaultdict[NodeDigest, list[str]] = defaultdict(list)
    for name, digest in summary.digests.items():
        nodes_by_digest[digest].append(name)
    groups = [", ".join(names) for names in nodes_by_digest.values()]
    if not groups:
        return "not compared: the run broke off"
    return f"equal on {groups[0]}" if len(groups) == 1 else f"DIFFER: {' against '.join(groups)}"


def _replayed_digests(summary: ClusterSummary) -> str:
    counts = (f"{count} of {name}" for name, count in sorted(summary.digests_replayed.items()))
    return ", ".join(counts) or "none"


def _native_share(commands: Counter[str]) -> str:
    total = commands.total()
    return f"{100 * commands[NATIVE] / total:.1f} % of {total}" if total else "not measured"


def _seconds(values: Sequence[float]) -> str:
    return f"{percentile(values, 0.5):.2f} s, {max(values, default=0.0):.2f} s"


def _goal(goal: tuple[int | None, int]) -> str:
    p50, p99 = goal
    return f"p99 {p99} ms" if p50 is None else f"p50 {p50} ms, p99 {p99} ms"
