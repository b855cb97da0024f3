"""Settings of the reporting service."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec

from exchange.model.notation.identifiers import is_lei

Person = Annotated[str, msgspec.Meta(pattern=r"^[A-Z]{2}:[!-~]{1,35}\Z")]


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of the reporting service: what regulatory reports need beyond the log.

    Party data takes precedence over it.

    Attributes:
        venue_lei: the submitting entity; "" = each member submits its own reports.
        default_capacity: of orders without a capacity flag; "none" refuses the report instead.
        client_leis: by "MEMBER/ACCOUNT", the client behind an account's agency orders.
        executors: by member, "COUNTRY:NATIONAL_ID" of who executes orders without an algo id.
        non_investment_firms: members that are not MiFID investment firms.
        profile: "regulatory" refuses transactions that break a content rule, and counts after
            RTS 9 and the amended Rule 605. "basic" warns, and keeps the files of release 0.2.0.
        round_lots: by symbol, for Rule 605; by default 100, 40, 10 or 1 shares, by price.
    """

    venue_lei: str = ""
    default_capacity: Literal["DEAL", "AOTC", "MTCH", "none"] = "DEAL"
    client_leis: dict[str, str] = {}
    executors: dict[str, Person] = {}
    non_investment_firms: tuple[str, ...] = ()
    profile: Literal["basic", "regulatory"] = "basic"
    round_lots: dict[str, Annotated[int, msgspec.Meta(ge=1)]] = {}

    def __post_init__(self) -> None:
        for lei in (self.venue_lei, *self.client_leis.values()):
            if lei and not is_lei(lei):
                raise ValueError(f"{lei!r} is not an LEI: 20 characters with valid check digits")
