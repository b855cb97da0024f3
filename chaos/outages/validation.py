"""Check the verbs and argument counts of a schedule that a person has written."""

from __future__ import annotations

import inspect

from chaos.outages.deployment import SERVICES
from chaos.outages.requests import Requests
from chaos.outages.schedule import FAILURES, OUTAGE_VERBS, RECOVERED, Step

REQUEST_VERBS = [name for name in vars(Requests) if not name.startswith("_")]


def validate(steps: list[Step]) -> None:
    """Raise ValueError for the first step that cannot be played."""
    for step in steps:
        if step.verb in OUTAGE_VERBS:
            _validate_outage(step)
        elif step.verb in REQUEST_VERBS:
            _validate_request(step)
        elif step.verb != "wait":
            verbs = ", ".join(sorted([*REQUEST_VERBS, *OUTAGE_VERBS, "wait"]))
            raise ValueError(f"`{step}`: the verb must be one of {verbs}")


def _validate_outage(step: Step) -> None:
    if not step.args or step.args[0] not in SERVICES:
        raise ValueError(f"`{step}`: the service must be one of {', '.join(SERVICES)}")
    if step.at >= RECOVERED:
        raise ValueError(f"`{step}`: outages must end before {RECOVERED:%a %H:%M}")
    if step.verb in FAILURES and not " ".join(step.args[1:]).isdecimal():
        raise ValueError(f"`{step}`: add after how many commands it fails; 0 = at once")


def _validate_request(step: Step) -> None:
    signature = inspect.signature(getattr(Requests, step.verb))
    try:
        signature.bind(None, *step.args)
    except TypeError as error:
        raise ValueError(f"`{step}`: {error}") from None
