"""Active alarms, logged when raised and cleared. They outlive a reopened market."""

from __future__ import annotations

import logging
from collections.abc import Callable

from exchange.redaction import redact

log = logging.getLogger("lockstep.node")

DISK = "disk"
"""Too little room. Only commands that lower risk are taken."""

FAIRNESS = "fairness"
"""The fairness settings cannot be read. Members can only lower their risk."""


class Alarms:
    """A node's active alarms, as sentences by name. Event loop thread."""

    def __init__(self) -> None:
        self._texts: dict[str, str] = {}
        self.on_raised: Callable[[], None] | None = None

    def set(self, name: str, text: str) -> None:
        """Raise an alarm, change its text, or end it with ""; told to the log once each."""
        text = text and redact(text)
        if text == self.text_of(name):
            return
        if text:
            self._texts[name] = text
            log.warning("alarm %s: %s", name, text)
            if self.on_raised:
                self.on_raised()
        else:
            del self._texts[name]
            log.warning("alarm %s is over", name)

    def text_of(self, name: str) -> str:
        """What this one says; "" = it is not raised."""
        return self._texts.get(name, "")

    @property
    def names(self) -> tuple[str, ...]:
        """The names of all raised alarms."""
        return tuple(self._texts)

    @property
    def texts(self) -> tuple[str, ...]:
        """All that are raised, the oldest first."""
        return tuple(self._texts.values())
