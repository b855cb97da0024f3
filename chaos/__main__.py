"""`python -m chaos` (`make chaos`): break the exchange on purpose, check what must hold.

Exits with 1 on a violation and keeps that run's directory. Results go to `var/chaos/latest.json`.

    python -m chaos                              every kind of run; failovers 50 times each
    python -m chaos split-brain                  cut the primary off once, and show each step
    python -m chaos cluster --faults 200         any fault, drawn by weight
    python -m chaos cluster --only kill_primary --faults 50
    python -m chaos netns --faults 30            each node in a network namespace; needs root
    python -m chaos power --faults 100           real power cuts that damage files; needs root
    python -m chaos calm --minutes 30            no faults; primary and in-sync set must not change
    python -m chaos availability --minutes 120   the seconds that a fault of one node costs; root
    python -m chaos single --kills 200 --seed 7  one node, kill -9
    python -m chaos behind --commands 10000000   a standby that lacks them gets in sync again
    python -m chaos day --shards 2 --seed 1      a trading day; all records of its trades must agree
    python -m chaos failover --rounds 5          the gap at FIX, REST and OUCH clients
    python -m chaos scenarios knight tokyo       failures of real exchanges, by name; none = all
"""

from __future__ import annotations

import argparse
import functools
import secrets
import shutil
import signal
import sys
import tempfile
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from chaos.faults.catalog import (
    BAD_CLOCKS,
    BAD_DISKS,
    FAULTS,
    KILLS,
    LOST_COPIES,
    NAMESPACED,
    PARTITIONS,
    PRUNED,
    STAMPS,
)
from chaos.faults.fault import NAMESPACES, SHIM, Fault
from chaos.faults.one_node_faults import ONE_NODE_FAULTS
from chaos.rig import disk_image, namespaces, shim
from chaos.rig.site import LAYOUTS
from chaos.runs import (
    availability,
    behind,
    calm,
    cluster_run,
    dr_move,
    kill9,
    power_run,
    report,
    soak,
    split_brain,
)
from chaos.runs.scenarios import SCENARIOS
from cli.framework.exit_codes import INTERRUPTED

RESULT = Path("var/chaos/latest.json")
DR_MOVE = {
    "cme": "CME 27 November 2025: a site was lost for ten hours, the other one was not used.",
    "nyse2023": "NYSE 24 January 2023: a recovery system left running told an old day's state.",
}
NAMES = (*SCENARIOS, *DR_MOVE)
FAILOVERS = 50
DRAWN = 40
SINGLE_KILLS = 50
DAY_SHARDS_MAX = 8
DAY_ROUNDS_MIN = 3
"""One in the opening auction, and two in continuous trading."""


def main(arguments: list[str] | None = None) -> int:
    """Run what was asked for; the exit status. Ended by SIGTERM it cleans up as after Ctrl-C."""
    options = _parse(arguments)
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job inherits SIG_IGN
    signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))
    if options.kind == "single":
        return _single(options.kills, options.seed, options.output)
    if options.kind == "split-brain":
        return _split_brain(options.seed, options.output)
    if options.kind == "cluster":
        return _drawn(options, options.only or [name for name in FAULTS if name not in NAMESPACED])
    if options.kind == "netns":
        return _netns(options)
    if options.kind == "power":
        return _power(options)
    if options.kind == "calm":
        return _calm(options)
    if options.kind == "availability":
        return _availability(options)
    if options.kind == "soak":
        return _cluster("soak", soak.rounds(options.minutes, _tell), options.seed, options.output)
    if options.kind == "behind":
        return _behind(options.commands, options.day, options.output)
    if options.kind in {"day", "failover"}:
        return _day(options)
    if options.kind == "scenarios":
        return _scenarios(options.names or NAMES, options.seed, options.output)
    return _all(options.failovers, options.faults, options.seed, options.output)


def _all(failovers: int, drawn: int, seed: int, output: Path) -> int:
    planned: list[tuple[str, list[Fault]]] = [
        ("failover by kill -9", [FAULTS["kill_primary"]] * failovers),
        ("failover by silent partition", [FAULTS["isolate_primary"]] * failovers),
        ("planned switch", [FAULTS["transfer"]] * failovers),
        ("kills", cluster_run.draw(seed, drawn, KILLS)),
        ("partitions", cluster_run.draw(seed + 1, drawn, PARTITIONS)),
    ]
    more = (
        ("disks", BAD_DISKS),
        ("clocks", BAD_CLOCKS),
        ("one copy left", LOST_COPIES),
        ("a pruned log", PRUNED),
    )
    for kind, names in more:
        if possible := _possible(names):
            planned.append((kind, cluster_run.draw(seed + 2, len(possible), possible)))
    codes = [_cluster(kind, faults, seed, output) for kind, faults in planned]
    codes.append(_scenarios(NAMES, seed, output))
    codes.append(_single(SINGLE_KILLS, seed, output))
    return max(codes)


def _drawn(options: argparse.Namespace, names: Iterable[str]) -> int:
    possible = _possible(names, options.kind)
    if not possible:
        return 0
    faults = cluster_run.draw(options.seed, options.faults, possible)
    is_netns = options.kind == "netns"
    return _cluster(options.kind, faults, options.seed, options.output, in_namespaces=is_netns)


def _netns(options: argparse.Namespace) -> int:
    why = namespaces.missing()
    if why:
        _tell(f"skipped: {why}; `python -m chaos cluster` bends links over a relay instead")
        return 0
    return _drawn(options, options.only or (*PARTITIONS, *NAMESPACED))


def _power(options: argparse.Namespace) -> int:
    if why := disk_image.missing(options.fs):
        _tell(f"{why}; `python -m chaos.sim` simulates power cuts instead")
        return 1
    disk_image.keep_mounts_private()
    seed, cuts, layout = options.seed, options.faults, options.layout
    work = functools.partial(
        power_run.run,
        seed=seed,
        cuts=cuts,
        layout=layout,
        tell=_tell,
        file_system=options.fs,
        late_checkpoints=options.late_checkpoints,
    )
    head = f"{cuts} power cuts on {options.fs}, layout {layout}, seed {seed}"
    return _run("power", head, work, report.cluster_table, options.output)


def _calm(options: argparse.Namespace) -> int:
    seed, layout, steps = options.seed, options.layout, calm.rounds(options.minutes)
    work = functools.partial(calm.run, seed=seed, steps=steps, layout=layout, tell=_tell)
    head = f"{options.minutes} min of load without faults, layout {layout}, seed {seed}"
    return _run("calm", head, work, report.cluster_table, options.output)


def _availability(options: argparse.Namespace) -> int:
    if why := namespaces.missing() or shim.missing():
        _tell(f"{why}; `python -m chaos.sim --sick` simulates these faults instead")
        return 1
    count = max(options.minutes * 60 // options.period, 1)
    plans = availability.draw(options.seed, count, options.only or list(ONE_NODE_FAULTS))
    work = functools.partial(
        availability.run,
        seed=options.seed,
        plans=plans,
        tell=_tell,
        fault_s=options.lasting,
        period_s=options.period,
    )
    head = f"{count} faults of one node in three, every {options.period} s, seed {options.seed}"
    return _run("availability", head, work, report.availability_table, options.output)


def _possible(names: Iterable[str], kind: str = "cluster") -> list[str]:
    """The scenarios that can run on this machine. Prints why each other one is left out."""
    reasons = {name: _reason_against(name, kind) for name in names}
    for name, why in reasons.items():
        if why:
            _tell(f"{name} is left out: {why}")
    return [name for name, why in reasons.items() if not why]


def _reason_against(name: str, kind: str) -> str:
    needs = FAULTS[name].needs
    if needs == NAMESPACES and kind != "netns":
        return "it needs network namespaces: `python -m chaos netns`"
    if kind == "netns" and name in STAMPS:
        return "a bent stamp is for the loopback only"
    if kind == "netns" and name == "slow_network" and not namespaces.has_netem():
        return "this kernel has no netem"
    return shim.missing() if needs == SHIM else ""


def _scenarios(names: Sequence[str], seed: int, output: Path) -> int:
    codes: list[int] = []
    for name in names:
        if name in DR_MOVE:
            sys.stdout.write(f"{name}: {DR_MOVE[name]}\n")
            head = f"scenario {name}: the other site takes over, the old nodes come back"
            work = functools.partial(dr_move.run, tell=_tell)
            codes.append(_run(f"scenario {name}", head, work, report.dr_table, output))
            continue
        scenario = SCENARIOS[name]
        sys.stdout.write(f"{name}: {scenario.event}\n")
        codes.append(_cluster(f"scenario {name}", scenario.faults, seed, output))
    return max(codes)


def _cluster(
    kind: str, faults: Sequence[Fault], seed: int, output: Path, *, in_namespaces: bool = False
) -> int:
    def work(directory: Path) -> cluster_run.ClusterSummary:
        return cluster_run.run(
            directory, seed=seed, faults=faults, tell=_tell, namespaces=in_namespaces
        )

    head = f"{kind}: {len(faults)} faults in a cluster, seed {seed}"
    return _run(kind, head, work, report.cluster_table, output)


def _single(kills: int, seed: int, output: Path) -> int:
    def work(directory: Path) -> kill9.Kill9Summary:
        return kill9.run(directory, seed=seed, kills=kills, tell=_tell)

    return _run(
        "single",
        f"kill -9 of one node, {kills} times, seed {seed}",
        work,
        report.kill9_table,
        output,
    )


def _split_brain(seed: int, output: Path) -> int:
    work = functools.partial(split_brain.run, seed=seed, tell=_tell)
    return _run("split-brain", f"split brain, seed {seed}", work, report.split_brain_table, output)


def _behind(commands: int, day: int, output: Path) -> int:
    work = functools.partial(behind.run, commands=commands, day=day, tell=_tell)
    head = f"a standby {commands} commands behind"
    return _run("behind", head, work, report.behind_table, output)


def _day(options: argparse.Namespace) -> int:
    try:
        from chaos.day import failover, run  # noqa: PLC0415 - needs extras
    except ImportError as error:
        _tell(f"this run needs the services: pip install 'lockstep-exchange[all]' ({error})")
        return 1
    if options.kind == "failover":
        timed = functools.partial(failover.run, rounds=options.rounds, tell=_tell)
        head = f"the primary is killed, is isolated and vanishes, {options.rounds} times each"
        return _run("failover at clients", head, timed, report.failover_table, options.output)
    seed, shards = options.seed, options.shards
    work = functools.partial(run.run, seed=seed, shards=shards, rounds=options.rounds, tell=_tell)
    head = f"a trading day on {shards} shard{'s' * (shards > 1)}, seed {seed}"
    return _run("day", head, work, report.day_table, options.output)


def _run[
    S: (
        cluster_run.ClusterSummary,
        kill9.Kill9Summary,
        dr_move.DrSummary,
        behind.BehindSummary,
        report.DaySummary,
        report.FailoverSummary,
    )
](
    kind: str,
    head: str,
    work: Callable[[Path], S],
    table: Callable[[S], str],
    output: Path,
) -> int:
    base = Path(tempfile.mkdtemp(prefix="lockstep-chaos-"))
    directory = base / "run"
    sys.stdout.write(f"{head}, in {directory}\n")
    try:
        summary = work(directory)
    except KeyboardInterrupt:
        shutil.rmtree(base)
        _tell("interrupted; the nodes are stopped and the directory is removed")
        raise SystemExit(INTERRUPTED) from None
    report.write(output, kind, report.content_of(summary))
    sys.stdout.write(table(summary))
    if summary.violations:
        sys.stdout.write(f"the directory is kept: {directory}\n")
        return 1
    shutil.rmtree(base)
    return 0


def _tell(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


def _parse(arguments: list[str] | None) -> argparse.Namespace:
    common = argparse.ArgumentParser(add_help=False)
    common.add_argument("--seed", type=int, default=secrets.randbits(32), help="repeats a run")
    common.add_argument("--output", type=Path, default=RESULT, help=f"result ({RESULT})")
    drawn = argparse.ArgumentParser(add_help=False)
    drawn.add_argument("--faults", type=_count, default=DRAWN, help="how many (40)")
    names = sorted(FAULTS)
    told = f"draw from these: {', '.join(names)}"
    drawn.add_argument("--only", nargs="+", choices=names, metavar="FAULT", help=told)
    parser = argparse.ArgumentParser(
        "python -m chaos",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        parents=[common],
    )
    parser.add_argument("--failovers", type=_count, default=FAILOVERS, help="of each kind (50)")
    parser.add_argument("--faults", type=_count, default=DRAWN, help="drawn, of each kind (40)")
    kinds = parser.add_subparsers(dest="kind")
    single = kinds.add_parser("single", parents=[common], help="one node, kill -9")
    single.add_argument("--kills", type=_count, default=SINGLE_KILLS, help="how often (50)")
    kinds.add_parser("split-brain", parents=[common], help="one partition, step by step")
    kinds.add_parser("cluster", parents=[common, drawn], help="a cluster, faults drawn")
    kinds.add_parser("netns", parents=[common, drawn], help="a cluster in namespaces, root")
    layout = argparse.ArgumentParser(add_help=False)
    layout.add_argument("--layout", choices=LAYOUTS, default="three-copies", help="(%(default)s)")
    power = kinds.add_parser("power", parents=[common, layout], help="power cuts and damage, root")
    power.add_argument("--faults", type=_count, default=DRAWN, help="how many (40)")
    power.add_argument("--fs", choices=disk_image.FILE_SYSTEMS, default="ext4", help="(ext4)")
    power.add_argument("--late-checkpoints", action="store_true", help="cut in long laps")
    quiet = kinds.add_parser("calm", parents=[common, layout], help="load without faults")
    quiet.add_argument("--minutes", type=_count, default=30, help="how long (30)")
    lost = kinds.add_parser("availability", parents=[common], help="the cost of a fault, root")
    lost.add_argument("--minutes", type=_count, default=120, help="how long (120)")
    period_s = int(availability.PERIOD_S)
    fault_s = int(availability.FAULT_S)
    lost.add_argument("--period", type=_count, default=period_s, help="seconds (%(default)s)")
    lost.add_argument("--lasting", type=_count, default=fault_s, help="each fault (%(default)s s)")
    lost.add_argument("--only", nargs="+", choices=ONE_NODE_FAULTS, help="draw from these")
    long = kinds.add_parser("soak", parents=[common], help="day ends and failovers, for long")
    long.add_argument("--minutes", type=_count, default=30, help="how long (30)")
    far = kinds.add_parser("behind", parents=[common], help="a standby far behind")
    far.add_argument("--commands", type=_count, default=behind.COMMANDS, help="how far (10000000)")
    far.add_argument("--day", type=_count, default=behind.DAY_COMMANDS, help="commands of a day")
    day = kinds.add_parser("day", parents=[common], help="a trading day with every protocol")
    shards = functools.partial(_count, most=DAY_SHARDS_MAX)
    day.add_argument("--shards", type=shards, default=1, help=f"1 to {DAY_SHARDS_MAX} (1)")
    rounds = functools.partial(_count, least=DAY_ROUNDS_MIN)
    day.add_argument("--rounds", type=rounds, default=8, help="of faults, at least 3 (8)")
    gaps = kinds.add_parser("failover", parents=[common], help="the gap at FIX, REST and OUCH")
    gaps.add_argument("--rounds", type=_count, default=5, help="of each fault (5)")
    scenarios = kinds.add_parser("scenarios", parents=[common], help="real failures, by name")
    scenarios.add_argument("names", nargs="*", choices=[*NAMES, []], help="which; none = all")
    return parser.parse_args(arguments)


def _count(text: str, least: int = 1, most: int = sys.maxsize) -> int:
    value = int(text)
    if value < least:
        raise argparse.ArgumentTypeError(f"{text} must be at least {least}")
    if value > most:
        raise argparse.ArgumentTypeError(f"{text} must be at most {most}")
    return value


if __name__ == "__main__":
    sys.exit(main())
