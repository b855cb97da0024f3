"""Find the listing that an Instrument block names, and describe a listing in FIX's terms.

Every field of the block is compared. One that the listing has no counterpart for, such as a CUSIP,
cannot be verified: it rejects the request with `strict_fields`, and is ignored without.
"""

# ruff: noqa: PLR2004 - the numbers are FIX tags
from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from datetime import datetime, tzinfo
from typing import Any, NamedTuple

from exchange.model.enums import AssetClass, ExerciseStyle, InstrumentStatus, OptionType
from exchange.model.market.instrument import Instrument
from exchange.model.notation.decimals import parse_units
from exchange.model.reject import RejectReason
from exchange.model.units import NS_PER_S
from exchange.protocols.fix.codec import Field, FixMessage
from exchange.protocols.fix.tags import Tag, named
from exchange.schedule.moments import zone_of
from exchange.services.fix.application.fields.values import RefusalError, price_text, scales
from exchange.services.fix.application.instruments.perpetuals import (
    PerpetualCache,
    is_undated_future,
)
from exchange.services.fix.field_tables import INSTRUMENT
from exchange.services.runtime import Context

Block = tuple[tuple[int, str], ...]

BLOCK_TAGS = INSTRUMENT
CACHED_MAX = 20_000
BLOCK_BYTES_MAX = 1024
"""Longer blocks are resolved each time."""

_COMPARED = INSTRUMENT | {15, 55}
_NO_SYMBOL = "[N/A]"
_ISIN, _EXCHANGE_SYMBOL = "4", "8"
_SEPARATORS = ".-/:"
_OSI_ROOT, _OSI_LENGTH = 6, 21
_UNDERLYING, _ALT_ID, _ALT_SOURCE = 311, 455, 456
_PUT_OR_CALL: dict[int, str] = {OptionType.PUT: "0", OptionType.CALL: "1"}
_STYLES: dict[int, str] = {ExerciseStyle.EUROPEAN: "0", ExerciseStyle.AMERICAN: "1"}
_SHARE_CLASSES = frozenset({"PS", "WAR", "EP", "RW"})
"""SecurityTypes and CFI prefixes that a listing of the equity class may or may not be."""
_COMMON_STOCK = frozenset({(167, "CS"), (460, "5"), (461, "ES")})
"""What systems built for shares also send for a coin, for which FIX 4 has no SecurityType."""
_FIFTH_LETTER = re.compile("[A-Z]{4}[MNOPW]")
"""Nasdaq marks a preferred share or a warrant with a fifth letter instead of a suffix."""


class AssetClassCodes(NamedTuple):
    """The FIX SecurityType, CFI and Product codes that fit an asset class.

    The gateway itself sends the first SecurityType.
    """

    security_types: tuple[str, ...]
    cfi_categories: str
    products: tuple[str, ...] = ()


KINDS: dict[int, AssetClassCodes] = {
    AssetClass.EQUITY: AssetClassCodes(("CS", "DR", "ETF", "MF"), "EC", ("5",)),
    AssetClass.BOND: AssetClassCodes(
        ("CORP", "CB", "EUCORP", "EUSOV", "TBOND", "TNOTE", "TBILL", "GO"),
        "D",
        ("1", "3", "6", "9", "11"),
    ),
    AssetClass.FUTURE: AssetClassCodes(("FUT",), "F"),
    AssetClass.OPTION: AssetClassCodes(("OPT", "OOF"), "O"),
    AssetClass.CRYPTO: AssetClassCodes(
        ("FOR", "FXSPOT", "CASH", "DIGITAL"), "IMT", ("2", "4", "12")
    ),
}


def block_of(pairs: Iterable[tuple[int, str]], ignored: frozenset[int]) -> Block:
    """The fields that describe the instrument; empty if a symbol and currency are all."""
    block = tuple(pair for pair in pairs if pair[0] in _COMPARED and pair[0] not in ignored)
    return block if any(tag in INSTRUMENT for tag, _ in block) else ()


def entry_blocks(message: FixMessage, first: int, ignored: frozenset[int]) -> list[Block]:
    """The block of each entry of a group. A quote set's underlying belongs to all its entries."""
    entries: list[list[tuple[int, str]]] = []
    of_set: list[tuple[int, str]] = []
    is_in_entry = False
    for tag, text in zip(message.tags, message.texts, strict=True):
        if tag == first:
            entries.append([*of_set, (tag, text)])
            is_in_entry = True
        elif tag == Tag.QuoteSetID:
            of_set, is_in_entry = [], False
        elif is_in_entry:
            entries[-1].append((tag, text))
        elif tag == _UNDERLYING:
            of_set = [(tag, text)]
    return [block_of(entry, ignored) for entry in entries]


class ListingResolver:
    """Resolves FIX Instrument blocks to listed instruments, and describes those in FIX fields.

    All sessions share one.
    """

    def __init__(self, ctx: Context[Any]) -> None:
        self._ctx = ctx
        self.perpetuals = PerpetualCache(ctx)
        self._zone = zone_of(ctx.config.zone)
        self._zones = {mic.upper(): zone_of(name) for mic, name in ctx.config.zones.items()}
        self._known: dict[tuple[Block, bool], Instrument] = {}
        self._index: dict[str, list[str]] = {}
        self._version: list[int] = []

    def zone(self, instrument: Instrument | None) -> tzinfo:
        """The time zone of an instrument's market, or the venue's."""
        return self._zones.get(instrument.mic, self._zone) if instrument else self._zone

    def date(self, instrument: Instrument | None, seconds: int) -> str:
        """A moment as a LocalMktDate."""
        return f"{datetime.fromtimestamp(seconds, self.zone(instrument)):%Y%m%d}"

    def series(self, instrument: Instrument) -> list[Field]:
        """SecurityType, and the maturity, right and strike as far as the listing has them."""
        day, option = self._maturity(instrument), instrument.option
        return [
            (167, KINDS[instrument.asset_class].security_types[0]),
            *((200, day[:6]), (541, day), (201, _PUT_OR_CALL.get(option.option_type))),
            (202, price_text(option.strike_price, scales(instrument)[0])),
        ]

    def resolve(self, block: Block, *, is_strict: bool) -> Instrument:
        """The one listing that fits. Raises RefusalError."""
        version = [shard.directory.named_count for shard in self._ctx.shards]
        if version != self._version or len(self._known) >= CACHED_MAX:
            self._version, self._known, self._index = version, {}, {}
        known = self._known.get((block, is_strict))
        if known is not None and known is self._listing(known.symbol):
            return known
        found = self._search(block, is_strict=is_strict)
        if sum(len(text) for _, text in block) <= BLOCK_BYTES_MAX:
            self._known[block, is_strict] = found
        return found

    def needs_sync(self, block: Block, *, is_strict: bool) -> bool:
        """Whether a series that was listed a moment ago could make a first answer ambiguous."""
        if (block, is_strict) in self._known:
            return False
        given = dict(block)
        return _names_series(given) and given.keys().isdisjoint((205, 541))

    def mismatch(self, block: Block, instrument: Instrument, *, is_strict: bool) -> str:
        """Why a block does not describe a listing; "" if it does."""
        for tag, text, fits in self._compare(block, instrument):
            if fits is None and is_strict:
                return f"{_shown(tag, text)} cannot be verified for {instrument.symbol}; omit it"
            if fits is False:
                return f"{_shown(tag, text)} does not describe {instrument.symbol}"
        return ""

    def _search(self, block: Block, *, is_strict: bool) -> Instrument:
        candidates = self._candidates(block)
        reasons = [self.mismatch(block, one, is_strict=is_strict) for one in candidates]
        fitting = [one for one, reason in zip(candidates, reasons, strict=True) if not reason]
        if len(fitting) > 1:
            active = [one for one in fitting if one.status == InstrumentStatus.ACTIVE] or fitting
            fitting = [x for x in active if not self.mismatch(block, x, is_strict=True)] or active
        if len(fitting) == 1:
            return fitting[0]
        if fitting:
            text = (
                f"the instrument fits {fitting[0].symbol} and {fitting[1].symbol}; add the "
                "maturity date or SecurityExchange (207), or send one of them as Symbol (55)"
            )
        else:
            given = " ".join(f"{tag}={text[:24]}" for tag, text in block[:12])
            text = reasons[0] if len(reasons) == 1 else f"no instrument has {given}"
            text += "; a SecurityListRequest or SecurityDefinitionRequest lists them"
        raise RefusalError(text, RejectReason.UNKNOWN_SYMBOL)

    def _candidates(self, block: Block) -> list[Instrument]:
        given = dict(block)
        symbol = _symbol(given) or given.get(_UNDERLYING, "")
        symbols = _spellings(symbol, given.get(65, ""))
        if _names_series(given):
            symbols += [one for root in symbols for one in self._options_on(root)]
        for _, source, text in _ids(block):
            if source == _EXCHANGE_SYMBOL:
                symbols.append(text)
            elif source == _ISIN and not any(x.isin == text for x in self._listings(symbols)):
                symbols += [x.symbol for x in self._ctx.directory.instruments() if x.isin == text]
        return self._listings(symbols)

    def _listings(self, symbols: list[str]) -> list[Instrument]:
        return list(filter(None, map(self._listing, dict.fromkeys(symbols))))

    def _listing(self, symbol: str) -> Instrument | None:
        return self._ctx.directory.instrument_by_symbol(symbol)

    def _options_on(self, root: str) -> list[str]:
        if not self._index:
            for instrument in self._ctx.directory.instruments():
                for own in self._roots(instrument):
                    self._index.setdefault(own, []).append(instrument.symbol)
        return self._index.get(root, [])

    def _roots(self, instrument: Instrument) -> set[str]:
        """An option's underlying, and the root of its OSI symbol."""
        if not instrument.option.underlying_id:
            return set()
        symbol, underlying = instrument.symbol, self._underlying(instrument)
        is_osi = len(symbol) == _OSI_LENGTH and symbol[-8:].isdigit()
        return {underlying, symbol[:_OSI_ROOT].strip() if is_osi else underlying}

    def _underlying(self, instrument: Instrument) -> str:
        return self._ctx.directory.symbol(instrument.option.underlying_id)

    def _maturity(self, instrument: Instrument) -> str:
        ns = instrument.expiry_ts_ns
        return self.date(instrument, ns // NS_PER_S) if ns else ""

    def _compare(
        self, block: Block, instrument: Instrument
    ) -> Iterator[tuple[int, str, bool | None]]:
        """Each field, and whether it fits; None if the listing cannot tell."""
        given, is_identified = dict(block), False
        for tag, source, text in _ids(block):
            fits = self._has_id(instrument, source, text)
            is_identified |= bool(fits)
            yield tag, text, fits
        if symbol := _symbol(given):
            names = {instrument.symbol}
            if is_identified or _names_series(given):
                names |= self._roots(instrument)
            suffix = given.get(65, "")
            is_named = not names.isdisjoint(_spellings(symbol, suffix))
            is_root = (
                is_identified and instrument.symbol.startswith(symbol) and _is_future(instrument)
            )
            yield (65, suffix, is_named) if suffix else (55, symbol, is_named or is_root)
        # Listings do not record a share's class, so only its own name or id can vouch for that.
        has_class = is_identified or _shows_class(instrument.symbol)
        for tag, text in block:
            if tag in {167, 460, 461}:
                yield tag, text, _is_of_kind(instrument, tag, text, has_class=has_class)
            else:
                yield tag, text, self._has_term(instrument, tag, text)

    def _has_id(self, instrument: Instrument, source: str, text: str) -> bool | None:
        if source == _EXCHANGE_SYMBOL:
            return text == instrument.symbol
        if source != _ISIN:
            return None
        if instrument.isin:
            return text == instrument.isin
        return False if any(x.isin == text for x in self._ctx.directory.instruments()) else None

    def _has_term(self, instrument: Instrument, tag: int, text: str) -> bool | None:
        is_bond = instrument.asset_class == AssetClass.BOND
        fits: bool | None = True
        match tag:
            case 15 | 947:
                fits = text == instrument.currency
            case 120:  # also used for the currency in which the broker settles with its client
                fits = text == instrument.currency or None
            case 207:  # also used for the primary listing's market, which is not recorded
                fits = text == instrument.mic or None
            case 200 | 205 | 541:
                fits = _has_maturity(instrument, self._maturity(instrument), tag, text)
            case 201 | 202 | 1194:
                fits = _has_option_term(instrument, tag, text)
            case 311:  # a quote set must name one in FIX 4.2, whatever it holds
                fits = not instrument.option.underlying_id or text in self._roots(instrument)
            case 231:  # for a bond FIX gives the face value's factor, which is not recorded
                fits = None if is_bond else _equals(text, instrument.contract_multiplier, 0)
                fits = _equals(text, 0, 0) or fits  # not set
            case 223:
                is_known = not is_bond or instrument.bond.face_value
                fits = _equals(text, instrument.bond.coupon_ppm, 4) if is_known else None
            case 762:  # free text, of which the gateway itself sends only this
                fits = (text == "PERP" and is_undated_future(instrument)) or None
            case 423:
                fits = text == ("1" if is_bond else "2")
        return fits


def _has_maturity(instrument: Instrument, day: str, tag: int, text: str) -> bool | None:
    if not day:
        return False if instrument.asset_class in {AssetClass.EQUITY, AssetClass.CRYPTO} else None
    if tag == 200:  # a month, a day or a week of the month
        return text in {day[:6], day, f"{day[:6]}w{(int(day[6:]) + 6) // 7}"}
    return text == day if tag == 541 else text.zfill(2) == day[6:]


def _has_option_term(instrument: Instrument, tag: int, text: str) -> bool | None:
    option = instrument.option
    if tag == 202 and _equals(text, option.strike_price, instrument.price_decimals):
        return True  # also 0, which some send for whatever has no strike
    if not option.underlying_id:
        return None if instrument.asset_class == AssetClass.OPTION else False
    return text == {201: _PUT_OR_CALL[option.option_type], 1194: _STYLES[option.style]}.get(tag)


def _shown(tag: int, text: str) -> str:
    return f"{named(tag)} {text[:50]!r}"


def _symbol(given: dict[int, str]) -> str:
    return "" if given.get(55) == _NO_SYMBOL else given.get(55, "")


def _spellings(symbol: str, suffix: str) -> list[str]:
    return [f"{symbol}{mark}{suffix}" for mark in _SEPARATORS] if suffix else [symbol]


def _shows_class(symbol: str) -> bool:
    return any(mark in symbol for mark in _SEPARATORS) or bool(_FIFTH_LETTER.fullmatch(symbol))


def _is_future(instrument: Instrument) -> bool:
    return instrument.asset_class == AssetClass.FUTURE


def _names_series(given: dict[int, str]) -> bool:
    """Whether a block has all that sets an option apart: right, strike and maturity."""
    has_right = 201 in given or given.get(461, "")[:2] in {"OC", "OP"}
    return has_right and 202 in given and not given.keys().isdisjoint((200, 541))


def _ids(block: Block) -> list[tuple[int, str, str]]:
    """Tag, source and value of SecurityID and of each SecurityAltID."""
    given = dict(block)
    found = [(48, given.get(22, ""), text) for tag, text in given.items() if tag == 48]
    for (tag, text), (after, source) in zip(block, (*block[1:], (0, "")), strict=False):
        if tag == _ALT_ID:
            found.append((tag, source if after == _ALT_SOURCE else "", text))
    return found


def _is_of_kind(instrument: Instrument, tag: int, text: str, *, has_class: bool) -> bool | None:
    kind = KINDS[instrument.asset_class]
    is_cfi = tag == 461
    code = text[:2] if is_cfi else text
    if instrument.asset_class == AssetClass.CRYPTO and (tag, code) in _COMMON_STOCK:
        return None
    if tag == 460:  # Product; a derivative has its underlying's
        return not kind.products or text in kind.products
    if code in _SHARE_CLASSES:
        return instrument.asset_class == AssetClass.EQUITY and has_class
    if not is_cfi:
        return text in {"NONE", "?", *kind.security_types}
    right = {"OP": OptionType.PUT, "OC": OptionType.CALL}.get(text[:2], 0)
    own = instrument.option.option_type
    return text[0] in f"X{kind.cfi_categories}" and not (right and own and right != own)


def _equals(text: str, units: int, decimals: int) -> bool:
    try:
        return parse_units(text, decimals) == units
    except ValueError:
        return False
