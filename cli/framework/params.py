"""Click parameter types for numbers and codes. Times are in `times.py`."""

from __future__ import annotations

import math
from typing import Any

import click

from exchange.model.notation.decimals import parse_decimal

OTHER_MARKS = "write it like 1250.50, without thousands separators"


class Whole(click.IntRange):
    """A click parameter type for a whole number with optional bounds."""

    name = "integer"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        try:
            number = int(value)
        except ValueError:
            self.fail(f"{value!r} must be a whole number", param, ctx)
        return super().convert(number, param, ctx)


class Seconds(click.FloatRange):
    """A click parameter type for seconds, or a duration with a unit such as `500ms`."""

    name = "duration"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        from cli.framework.times import LENGTH

        try:
            seconds = float(value)
        except ValueError:
            seconds = LENGTH.convert(value, param, ctx) / 1e9
        if math.isnan(seconds):
            self.fail(f"{value!r} is not a number", param, ctx)
        return super().convert(seconds, param, ctx)


class Number(click.ParamType[str]):
    """A click parameter type for a decimal number, kept as text until its scale is known."""

    name = "number"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        try:
            parse_decimal(str(value))
        except ValueError as error:
            self.fail(f"{error}; {OTHER_MARKS}", param, ctx)
        return str(value).strip().replace("_", "")


class Code(click.ParamType[str]):
    """A click parameter type for a currency, asset or market code, converted to upper case."""

    name = "code"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        return str(value).strip().upper()


class Edition(click.ParamType[str]):
    """A click parameter type for the name of an edition, a venue's set of defaults."""

    name = "edition"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        """The edition's usual spelling, or a usage error that lists the known ones."""
        from exchange.model.venue.editions import parse_edition

        try:
            return parse_edition(value)
        except ValueError as error:
            self.fail(str(error), param, ctx)


class Rules(click.ParamType[int]):
    """A click parameter type for the number of a rules version."""

    name = "version"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """The number, or a usage error that lists the known ones."""
        from exchange.model.versions.rules_version import parse_rules

        try:
            return parse_rules(value)
        except ValueError as error:
            self.fail(str(error), param, ctx)


EDITION = Edition()
RULES = Rules()
NUMBER = Number()
CODE = Code()
