"""The typed forms of `exchange.model.orders.term_table`: classes and protobuf messages."""

from __future__ import annotations

import re
import textwrap
from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import groupby, pairwise
from keyword import iskeyword

from exchange.model.orders.term_table import (
    ALL_TERMS,
    FLAGS,
    LOW_FLAGS,
    NAMED_TERMS,
    REPLACE_TERMS,
    TERMS,
    FlagDeclaration,
    Term,
    TermUnit,
)
from exchange.model.versions.rules_version import RULES_8, RULES_11
from exchange.protocols.fix.tags import Tag

_PROTO_PART = re.compile(r"(?<=do not edit\.\n).*(?=// End of the generated part)", re.DOTALL)
_OTHER_OPTIONS = """account cacert capacity cert cl_ord_id context endpoints expire expire_ns flags
key member operator ord_type order_id orig_cl_ord_id output price qty route shard side stp symbol
tif timeout token_file trigger type units"""
_OTHER_FIELDS = """account average_price cancel_reason client_order_id created_at detail expires_at
filled_quantity fills first_order_id forced order_id order_type price quantity reject_reason
remaining_quantity self_trade_prevention side status symbol time_in_force trail_basis_points
triggered updated_at"""
_OTHER_TAGS: set[str | int] = {
    *map(int, Tag),
    *(flag.fix for flag in FLAGS if flag.since < RULES_11),
}
_CHANGEABLE = [term for term in NAMED_TERMS if term.replace]
_FIXED = [term for term in NAMED_TERMS if not term.replace]


def problems() -> Iterator[str]:
    """What is wrong in the table."""
    rows: list[Term | FlagDeclaration] = [*NAMED_TERMS, *FLAGS]
    columns: dict[str, list[str | int]] = {
        "name": [term.name for term in ALL_TERMS],
        "proto": [term.proto for term in ALL_TERMS],
        "replace": [term.replace for term in ALL_TERMS],
        "option": [*(row.option for row in rows), *_OTHER_OPTIONS.split()],
        "rest": [*(row.rest for row in rows), *_OTHER_FIELDS.split()],
        "fix": [*(row.fix for row in rows if row.since >= RULES_11), *_OTHER_TAGS],
    }
    for what, values in columns.items():
        for value, count in Counter(filter(None, values)).items():
            if count > 1:
                yield f"{what} {value!r} is taken; choose a free one"
            if what != "fix" and isinstance(value, str) and not _is_name(value):
                yield f"{what} {value!r} must be in snake_case, and not a Python keyword"
    for before, term in pairwise(ALL_TERMS):
        if term.since < before.since:
            yield f"{term.name}: a new term goes last, with the unreleased rules version as `since`"
    for flag in FLAGS:
        if flag.bit > LOW_FLAGS and flag.since < RULES_11:
            yield f"{flag.option}: a new flag needs the unreleased rules version as `since`"


def _is_name(text: str) -> bool:
    return bool(re.fullmatch("[a-z][a-z0-9_]*", text)) and not iskeyword(text)


def _class(head: str, doc: str, fields: Iterable[str]) -> str:
    return "\n    ".join((f"\nclass {head}:", f'"""{doc}"""', *fields)) + "\n"


def _record(name: str, table: str, doc: str, terms: Iterable[Term], *, is_change: bool) -> str:
    rows = []
    for term in terms:
        if is_change and term.unit is TermUnit.OFFSET:
            rows.append((term.since, f"{term.name}_given", "u8"))
        rows.append((term.since, term.name, term.unit.layout))
    fields = (f'{n}: str = ""' if kind == "id" else f"{n}: int = 0" for _, n, kind in rows)
    groups = [
        (since, ", ".join(f"{field} {kind}" for _, field, kind in group))
        for since, group in groupby(rows, lambda row: row[0])
    ]
    layout, since = " | ".join(text for _, text in groups), [since for since, _ in groups]
    head = f"{name}(msgspec.Struct, frozen=True, gc=False)"
    return f"{_class(head, doc, fields)}\n{table} = Layout({name}, {layout!r}, since={since[1:]})\n"


def model() -> str:
    """The records of the log."""
    terms = "An order's terms beyond price and quantity; `term_table.py` describes them."
    changed = "Terms that a replace changes; 0 keeps, except in an offset that is given."
    return "\n".join(
        (
            "import msgspec\n\nfrom exchange.model.layout import Layout\n",
            _record("OrderTerms", "ORDER_TERMS", terms, TERMS, is_change=False),
            _record("ChangedTerms", "CHANGED_TERMS", changed, REPLACE_TERMS, is_change=True),
            "NO_TERMS = OrderTerms()\nNOTHING_CHANGED = ChangedTerms()\n",
        )
    )


def client() -> str:
    """The fields of the client's `Terms`."""
    plain = {TermUnit.COUNT: "int = 0", TermUnit.ID: 'str = ""'}
    fields = []
    doc = (
        "Optional order terms beyond price and quantity (RULEBOOK R3.1, R3.3); None = not set.\n\n"
        '    A trail is a price, or basis points such as "50bp".\n\n    Attributes:\n'
    )
    for term in NAMED_TERMS:
        is_choice = term.unit is TermUnit.CHOICE
        kind = f"enums.{term.choices.__name__} | str | int" if is_choice else "Number"
        fields.append(f"{term.option}: {plain.get(term.unit, f'{kind} | None = None')}")
        doc += f"        {term.option}: {term.summary}\n"
    return (
        "from dataclasses import dataclass\n\nfrom exchange.client.decimals import Number\n"
        "from exchange.model import enums\n\n\n@dataclass(frozen=True)"
    ) + _class("TermFields", f"{doc}    ", fields)


def sim() -> str:
    """The keyword arguments of `Market.submit` and `Market.replace`."""

    def fields(terms: Iterable[Term]) -> Iterator[str]:
        kinds = {TermUnit.CHOICE: "str | int", TermUnit.ID: "str"}
        for term in terms:
            yield f'{term.sim}: {kinds.get(term.unit, "Number")} | None\n    """{term.summary}"""'

    basis_points = 'trail_bp: int | None\n    """The trail in basis points."""'
    changeable = (*fields(_CHANGEABLE), basis_points)
    return "\n".join(
        (
            "from typing import TypedDict\n\nfrom exchange.sim.arguments import Number\n",
            _class("Changeable(TypedDict, total=False)", "Terms that can change.", changeable),
            _class("AllTerms(Changeable, total=False)", "Terms of a new order.", fields(_FIXED)),
        )
    )


def rest() -> str:
    """The fields of REST's requests and of its view of an order."""

    def fields(terms: Iterable[Term], *, is_view: bool) -> Iterator[str]:
        for term in terms:
            choice = f"Annotated[str, one_of(enums.{term.choices.__name__})] | None = None"
            given, shown = {
                TermUnit.CASH: ("Amount | None = None", 'str = ""'),
                TermUnit.COUNT: ("Count = 0", "int = 0"),
                TermUnit.CHOICE: (choice, "str | None = None"),
                TermUnit.ID: ('ClientId = ""', 'str = ""'),
            }.get(term.unit, ("Amount | None = None", "str | None = None"))
            yield f"{term.rest}: {shown if is_view else given}"
            if term.unit is TermUnit.TRAIL:
                yield f"trail_basis_points: {'int' if is_view else 'Count'} | None = None"

    flags = [f"{flag.rest}: bool = False" for flag in FLAGS if flag.rest]
    basics = ("quantity: Amount", "price: Amount", "client_order_id: ClientId")
    changeable = (*(f"{one} | None = None" for one in basics), *fields(_CHANGEABLE, is_view=False))
    fixed, shown = fields(_FIXED, is_view=False), fields(NAMED_TERMS, is_view=True)
    request = "frozen=True, kw_only=True"
    return "\n".join(
        (
            "from typing import Annotated\n\nfrom exchange.model import enums",
            "from exchange.services.web.decoding import Amount, ClientId, Count, Params, View",
            "from exchange.services.web.decoding import one_of",
            _class(f"Amendable(Params, {request})", "What an amendment changes.", changeable),
            _class(f"NewTerms(Amendable, {request})", "Terms of a new order.", (*fixed, *flags)),
            _class("ShownTerms(View, kw_only=True)", "Terms of an order.", (*shown, *flags)),
        )
    )


def proto(source: str) -> str:
    """common.proto with its generated part rewritten."""

    def message(name: str, doc: str, terms: Iterable[Term], *, is_change: bool) -> Iterator[str]:
        yield from (f"// {line}" for line in textwrap.wrap(doc, 97))
        yield f"message {name} {{"
        for term in terms:
            needs = f"Needs rules version {term.since}." if term.since > RULES_8 else ""
            most = f"At most {term.maximum}." if term.maximum else ""
            words = filter(None, (term.summary, term.details, term.unit.description, most, needs))
            yield from (f"  // {line}" for line in textwrap.wrap(" ".join(words), 95))
            kind = term.choices.__name__ if term.unit is TermUnit.CHOICE else term.unit.proto
            optional = "optional " if is_change and term.unit is TermUnit.OFFSET else ""
            yield f"  {optional}{kind} {term.name} = {term.replace if is_change else term.proto};"
        yield "}\n"

    terms = (
        'Optional order terms beyond price and quantity; 0 or "" = not given. Price units are 1e-9 '
        "quote units by default. RULEBOOK R3.1 and R3.3 list the valid combinations."
    )
    changed = "Terms that a replace changes. 0 keeps a value, except in an optional field."
    lines = (
        *message("OrderTerms", terms, TERMS, is_change=False),
        *message("ChangedTerms", changed, REPLACE_TERMS, is_change=True),
    )
    return _PROTO_PART.sub(lambda _: "\n".join(("", *lines, "")), source)
