"""Errors of a service's database, apart from `store.py` so that they need no SQLAlchemy."""

from __future__ import annotations

import re

from exchange.errors import NotServing, OperatorFault
from exchange.redaction import redact

LOST_AT = "lost_at"
"""A mark: when the store was last found to have gone back, in Unix seconds."""
BEHIND = "behind"
"""A mark: the store went back or is from a backup. A service that acts on that removes it."""

_ATTEMPT = re.compile(r"(?m)^- host: '(.*?)', port: .*?, hostaddr: \S*: (.*)")
_OUTAGE = re.compile(r"(?:cannot open postgres\S*|the \S+ database is unavailable): (.*)")


class CannotOpenStore(OperatorFault):
    """A service's database is down, full, damaged or stale at start. Other services run on."""


class StoreUnavailable(NotServing):
    """The database has failed or missed its deadline. A write may or may not have committed."""

    def __init__(self, message: str) -> None:
        super().__init__("STORE_UNAVAILABLE", redact(message))


class StoreWentBack(StoreUnavailable):
    """A service's database lacks commits that its writer made: it was rolled back."""

    def __init__(self, name: str) -> None:
        super().__init__(f"the {name} database has lost commits, or another copy writes to it")


def short_cause(error: BaseException | None) -> str:
    """A driver's error in one line. The servers of a URL are named if their reasons differ."""
    text = str(error)
    reasons = {host: line.rpartition(" failed: ")[2] for host, line in _ATTEMPT.findall(text)}
    if len(set(reasons.values())) > 1:
        return "; ".join(f"{host}: {reason}" for host, reason in reasons.items())
    return next(iter(reasons.values()), text.partition("\n")[0])


def outage_cause(alarm_text: str) -> str:
    """The cause in the alarm of a service that cannot use its database; "" for other alarms."""
    outage = _OUTAGE.match(alarm_text)
    return outage[1] if outage else ""
