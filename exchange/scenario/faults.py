"""Errors for malformed scenario files.

A difference between a file and an engine is no exception but a result (`run.Divergence`). Code that
knows no line raises a `StatementFault`; whoever knows the line turns it into a `MalformedScenario`
with `located`.
"""

from __future__ import annotations

from exchange.errors import OperatorFault


class StatementFault(Exception):
    """A statement of a scenario file is invalid. The text says what was expected."""


class NotSupportedFault(StatementFault):
    """A scenario statement uses a keyword that this engine version does not support."""

    def __init__(self, what: str) -> None:
        super().__init__(f"{what} is not supported by this engine version")


class MalformedScenario(OperatorFault):
    """A scenario file cannot be run as it is written.

    Args:
        path: of the file, as the caller named it.
        line_no: from 1.
        detail: what is wrong, and what was expected.
    """

    def __init__(self, path: str, line_no: int, detail: str) -> None:
        super().__init__(f"{path}: line {line_no}: {detail}")
        self.path = path
        self.line_no = line_no
        self.detail = detail


class UnsupportedScenario(MalformedScenario):
    """A well-formed scenario file needs a feature that this engine version lacks."""


def located(fault: StatementFault, path: str, line_no: int) -> MalformedScenario:
    """The fault with its place."""
    unsupported = isinstance(fault, NotSupportedFault)
    return (UnsupportedScenario if unsupported else MalformedScenario)(path, line_no, str(fault))
