"""`--units`: how to read the options that took smallest units in release 0.1.0.

Every other quantity and amount is always in displayed units.
"""

from __future__ import annotations

from dataclasses import dataclass

import click

from cli.framework.output import warn

DISPLAY, RAW = "display", "raw"


@dataclass(frozen=True, slots=True)
class UnitsOption:
    """The `--units` option of `exctl`: whether typed numbers are in displayed or smallest units.

    The setting is `display`, `raw`, or None if the user chose neither.
    """

    setting: str | None

    def is_raw(self, text: str, option: str) -> bool:
        """Whether a typed number counts smallest units."""
        is_integer = text.lstrip("+-").isdecimal()
        if self.setting == RAW and not is_integer:
            raise click.UsageError(
                f"{option} {text} must be a whole number with --units raw; or use --units display"
            )
        return is_integer and self.setting != DISPLAY

    def is_ambiguous(self, text: str, decimals: int) -> bool:
        """Whether a typed number counts smallest units only because no units were chosen."""
        return self.setting is None and self.is_raw(text, "") and bool(decimals and int(text))

    def read(self, text: str, decimals: int, option: str, unit: str) -> int:
        """A typed number in smallest units, each 10**-decimals of `unit`. Raises ValueError."""
        from exchange.client.decimals import decimal_of, scaled
        from exchange.model.units import NOTIONAL_MAX

        if not self.is_raw(text, option):
            return scaled(text, decimals, option, NOTIONAL_MAX)
        if self.is_ambiguous(text, decimals):
            warn(
                f"warning: {option} {text} counts smallest units, so it means "
                f"{decimal_of(int(text), decimals):f} {unit}. For {text} {unit} write {text}.0 or "
                "pass --units display; --units raw silences this warning"
            )
        return int(text)
