"""The command line of `make mutants`. It exits with 1 if a known fault is not found."""

from __future__ import annotations

import argparse
import sys
import tomllib

from tests.mutants import faults, judging, planting
from tests.tidy_source import ROOT

TREE = ROOT / "build/mutants"
KNOWN = ROOT / "tests/mutants/known.toml"
CI_TESTS = ("test-full", "test-required")


def known_faults():
    return tomllib.loads(KNOWN.read_text("utf-8"))["fault"]


def _build():
    if messages := planting.build(TREE):
        raise SystemExit(f"{messages}\nthe native modules do not build in {TREE}")


def check_known():
    planting.copy_checkout(ROOT, TREE)
    _build()
    tests = sorted({test for fault in known_faults() for test in fault["tests"]})
    seconds, failed = judging.run_tests(TREE, tests)
    if failed:
        raise SystemExit(f"{failed[0]} fails without a fault; see {TREE / 'pytest.log'}")
    limit = judging.hang_limit(max(seconds.values()))
    missed = 0
    for fault in known_faults():
        path = TREE / fault["file"]
        right = path.read_text("utf-8")
        path.write_text(right.replace(fault["right"], fault["wrong"]), "utf-8")
        _build()
        failed = judging.run_tests(TREE, fault["tests"], *limit).failed
        path.write_text(right, "utf-8")
        missed += not failed
        print(f"{fault['name']}: {f'found by {failed[0]}' if failed else 'MISSED'}", flush=True)
    print(f"{len(known_faults()) - missed} of {len(known_faults())} known faults were found")
    return 1 if missed else 0


def _covering_tests():
    """The seconds of each passing test that reaches a fault, by the fault's number."""
    print(f"running CI's tests without a fault; see {TREE / 'pytest.log'}", flush=True)
    path = TREE / "reached.txt"
    path.touch()
    # --old-file: the copy uses this checkout's environment, and must install nothing into it.
    make = ["make", "--keep-going", "--old-file=.venv/.setup-stamp", "--old-file=judges"]
    make += ["ARGS=", "AREA="]  # those of `make mutants` would reach pytest
    outcome = judging.run(TREE, [*make, *CI_TESTS], LOCKSTEP_REACHED=str(path))
    log = (TREE / "pytest.log").rename(TREE / "without-faults.log")
    print(f"{len(outcome.passed)} tests passed. Those that failed are left out; see {log}")
    for test in sorted(set(outcome.failed)):
        print(f"    {test}")
    return {
        number: {test: outcome.passed[test] for test in tests if test in outcome.passed}
        for number, tests in judging.read_reached(path).items()
    }


def measure(options):
    folders = [faults.AREAS[area] for area in options.area or faults.AREAS]
    drawn = dict(enumerate(faults.draw(ROOT, folders, options.seed, options.count)))
    planting.copy_checkout(ROOT, TREE)
    planted = planting.plant_and_build(ROOT, TREE, drawn)
    names = {number: faults.describe(ROOT, fault) for number, fault in planted.items()}
    covering = _covering_tests()
    survivors = []
    for number, fault in planted.items():
        tests = judging.likeliest_first(fault, covering.get(number, {}))
        failure, passed = judging.find_failure(TREE, number, tests, options.minutes)
        if failure:
            verdict = f"found by {failure}"
        else:
            verdict = f"SURVIVED {passed} of the {len(tests)} tests that reach it"
            survivors.append(f"{number:3} {names[number]}\n    {verdict}")
        print(f"{number:3} {names[number]}\n    {verdict}", flush=True)
    print("\nSurvivors:", *survivors or ["none"], sep="\n")
    print(
        f"seed {options.seed}: {len(planted) - len(survivors)} of {len(planted)} faults were found"
    )
    if len(planted) < len(drawn):
        print(f"{len(drawn) - len(planted)} more were drawn and did not compile")
    print(f"To try a test on a fault, put it into {TREE}, and run it there with")
    print("  LOCKSTEP_MUTANT=NUMBER PYTHONPATH=$PWD .venv/bin/pytest FILE")
    return 0


def _positive(text):
    if not text.isdecimal() or not int(text):
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number above 0")
    return int(text)


def main():
    parser = argparse.ArgumentParser("make mutants ARGS=...", description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="selects the faults (1)")
    parser.add_argument("--count", type=_positive, default=70, help="faults to draw (70)")
    parser.add_argument("--area", action="append", choices=faults.AREAS, help="may be repeated")
    parser.add_argument(
        "--minutes", type=_positive, default=4, help="of tests, before a fault has survived (4)"
    )
    parser.add_argument("--known", action="store_true", help="plant those of known.toml instead")
    options = parser.parse_args()
    return check_known() if options.known else measure(options)


if __name__ == "__main__":
    sys.exit(main())
