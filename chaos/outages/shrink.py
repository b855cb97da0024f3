"""Reduce a failing schedule to the steps that its failure needs."""

from __future__ import annotations

from collections.abc import Callable

from chaos.outages.schedule import FAILURES, Step

Fails = Callable[[list[Step]], bool]


def shrink(steps: list[Step], fails: Fails) -> list[Step]:
    """A schedule that still fails, and from which no single step can be dropped."""
    steps = _simplify_failures(steps, fails)
    steps = _drop_subjects(steps, fails)
    size = max(len(steps) // 4, 1)
    while True:
        shorter = _drop_runs(steps, size, fails)
        if size == 1 and shorter == steps:
            return _simplify_failures(steps, fails)
        steps = shorter
        size = max(size // 3, 1)


def _simplify_failures(steps: list[Step], fails: Fails) -> list[Step]:
    """Prefer a plain stop, which does not depend on how many commands the other steps cause."""
    for index, step in enumerate(steps):
        if step.verb not in FAILURES:
            continue
        plain = Step(step.at, "stop", (step.args[0], "0"))
        candidate = [*steps[:index], plain, *steps[index + 1 :]]
        if plain != step and fails(candidate):
            steps = candidate
    return steps


def _drop_subjects(steps: list[Step], fails: Fails) -> list[Step]:
    """Drop an account or instrument together with every step that names it."""
    creations = {"account", "share", "option", "future", "bond"}
    for subject in [step.args[0] for step in steps if step.verb in creations]:
        candidate = [step for step in steps if subject not in step.args]
        if candidate != steps and fails(candidate):
            steps = candidate
    return steps


def _drop_runs(steps: list[Step], size: int, fails: Fails) -> list[Step]:
    """From the end, because later steps depend on earlier ones."""
    for start in reversed(range(0, len(steps), size)):
        candidate = steps[:start] + steps[start + size :]
        if fails(candidate):
            steps = candidate
    return steps
