"""Describe the keys of each section of a venue file, so that forms can be built from them."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Literal

import msgspec

from exchange.client import messages as pb
from exchange.venue.fields import NUMERIC, keys_of, words_of

Section = Literal[
    "instruments",
    "members",
    "accounts",
    "fees",
    "restrictions",
    "margins",
    "perpetuals",
    "matching",
    "runaway_limits",
]


class Key(msgspec.Struct, frozen=True, omit_defaults=True):
    """The description of one key of a venue file, from which a form's field is built.

    `kind` is text, number, truth, time, duration, list, or word with its `options`.

    The name of a nested key has a dot, as in `option.strike_price`.
    """

    name: str
    kind: str
    options: tuple[str, ...] = ()


def _keys(descriptor: Any, prefix: str = "") -> Iterator[Key]:
    for name, (field, kind) in keys_of(descriptor).items():
        if field.is_repeated:
            yield Key(prefix + name, "list")
        elif kind == "table":
            yield from _keys(field.message_type, f"{prefix}{name}.")
        elif kind == "word":
            yield Key(prefix + name, kind, tuple(words_of(field.enum_type)))
        else:
            yield Key(prefix + name, "number" if kind in NUMERIC else kind)


def keys_in(section: Section) -> list[Key]:
    """The keys of an entry, apart from opening balances."""
    member, account, symbol = (Key(name, "text") for name in ("member", "account", "symbol"))
    return {
        "instruments": [
            *_keys(pb.Instrument.DESCRIPTOR),
            Key("average_daily_volume", "number"),
            Key("shard", "text"),
            *_keys(pb.TradingRules.DESCRIPTOR, "rules."),
            *_keys(pb.DarkRules.DESCRIPTOR, "dark."),
        ],
        "members": [*_keys(pb.Member.DESCRIPTOR), *_keys(pb.MemberLimits.DESCRIPTOR)],
        "accounts": [member, *_keys(pb.Account.DESCRIPTOR), *_keys(pb.AccountLimits.DESCRIPTOR)],
        "fees": [*_keys(pb.FeeSchedule.DESCRIPTOR)],
        "restrictions": [member, account, symbol],
        "margins": [*_keys(pb.MarginTerms.DESCRIPTOR)],
        "perpetuals": [*_keys(pb.PerpetualTerms.DESCRIPTOR)],
        "matching": [
            symbol,
            *_keys(pb.MatchingRules.DESCRIPTOR),
            Key("protection_bp", "number"),
        ],
        "runaway_limits": [member, account, *_keys(pb.RunawayLimits.DESCRIPTOR)],
    }[section]
