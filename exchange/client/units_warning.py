"""Warn once that an int quantity counts smallest units, if the client's units are not named."""

from __future__ import annotations

import inspect
import logging
import warnings

from exchange.client.decimals import decimal_of

log = logging.getLogger("lockstep.client")

SYMBOLS_MAX = 10
"""How many symbols a client checks, since each costs a lookup."""


class UnitsWarning(UserWarning):
    """An int quantity means less than it seems to, such as 2 for 0.002 BTC."""


class UnitsCheck:
    """Warns once per symbol that an int quantity counts smallest units.

    A client shares it with its views.
    """

    def __init__(self, *, is_on: bool) -> None:
        self.is_on = is_on
        self._checked = set[str]()

    def claim(self, symbol: str) -> bool:
        """Whether to check this symbol now; True at most once."""
        is_new = symbol and symbol not in self._checked
        if not (self.is_on and is_new and len(self._checked) < SYMBOLS_MAX):
            return False
        self._checked.add(symbol)
        return True

    def warn(self, symbol: str, qty: int, decimals: int) -> None:
        """Warn if smallest units differ from displayed ones. It never raises."""
        if not (self.is_on and decimals):
            return
        self.is_on = False
        text = (
            f"quantity {qty} counts smallest units, so it means {decimal_of(qty, decimals):f} "
            f'{symbol}. For {qty} {symbol} write "{qty}" or pass units="display"; units="raw" '
            "silences this warning"
        )
        frame, level = inspect.currentframe(), 1
        while frame and frame.f_globals.get("__name__", "").startswith("exchange.client."):
            frame, level = frame.f_back, level + 1
        try:
            warnings.warn(text, UnitsWarning, stacklevel=level)
        except UnitsWarning:  # under -W error; the caller must still get its order's outcome
            log.warning(text)
