"""R13.3: assets that spot pairs connect form a pool, valued in one root currency.

The root is the first quote currency that is no pair's base. Every other asset is valued along the
shortest chain of pairs to it, older pairs first.
"""

from __future__ import annotations

from collections import deque

from exchange.engine.reference.risk.prices.marks import quoted_mark
from exchange.engine.reference.state import AssetLink, Listing, State
from exchange.model.enums import InstrumentStatus
from exchange.model.units import CASH_DECIMALS, CASH_SCALE

RATE_MAX = 1 << 110
AMOUNT_MAX = 1 << 125
"""Together they keep converted amounts, their sums and their margins within 256 bits."""


def asset_links(state: State) -> dict[str, AssetLink]:
    """All pooled assets, each after the one that it is valued in."""
    if state.asset_links is not None:
        return state.asset_links
    pairs = [
        x
        for x in state.listings.values()
        if x.instrument.base_asset and x.instrument.status == InstrumentStatus.ACTIVE
    ]
    neighbours: dict[str, list[tuple[str, Listing]]] = {}
    for pair in pairs:
        base, quote = pair.instrument.base_asset, pair.instrument.currency
        neighbours.setdefault(base, []).append((quote, pair))
        neighbours.setdefault(quote, []).append((base, pair))
    bases = {pair.instrument.base_asset for pair in pairs}
    links: dict[str, AssetLink] = {}
    for root in sorted((pair.instrument.currency for pair in pairs), key=bases.__contains__):
        if root in links:
            continue
        links[root], queue = AssetLink(root), deque([root])
        while queue:
            parent = queue.popleft()
            for asset, pair in neighbours[parent]:
                if asset not in links:
                    links[asset] = AssetLink(root, parent, pair)
                    queue.append(asset)
    state.asset_links = links
    return links


def root_of(state: State, asset: str) -> str:
    """The currency in which margin on an asset is computed; itself outside any pool."""
    link = asset_links(state).get(asset)
    return link.root if link else asset


def whole_price(listing: Listing) -> int:
    """The mark in cash units per displayed unit; 0 if there is none or it is not positive."""
    instrument = listing.instrument
    mark = max(quoted_mark(listing) - instrument.price_offset, 0)
    return int(mark * 10 ** (CASH_DECIMALS - instrument.price_decimals))


def rate_of(state: State, asset: str) -> int:
    """Cash units of the root per whole unit of a pooled asset; 0 = it cannot be valued."""
    links, rate = asset_links(state), CASH_SCALE
    while pair := links[asset].pair:
        price = whole_price(pair)
        rate = (
            to_root(price, rate) if asset == pair.instrument.base_asset else from_root(rate, price)
        )
        if rate > RATE_MAX:
            return 0
        asset = links[asset].parent
    return rate


def to_root(amount: int, rate: int) -> int:
    """An amount of an asset in its root, rounded down."""
    return _bounded(amount) * rate // CASH_SCALE


def from_root(amount: int, rate: int) -> int:
    """An amount of the root in an asset, rounded down; 0 without a rate."""
    return _bounded(amount) * CASH_SCALE // rate if rate else 0


def _bounded(amount: int) -> int:
    return max(-AMOUNT_MAX, min(amount, AMOUNT_MAX))


def in_root(state: State, amount: int, currency: str) -> int:
    """An amount in the currency in which margin on it is computed."""
    is_pooled = currency in asset_links(state)
    return to_root(amount, rate_of(state, currency) if is_pooled else CASH_SCALE)


def is_valued_by(state: State, asset: str, pair: Listing) -> bool:
    """Whether an asset's rate depends on a pair's price."""
    link = asset_links(state).get(asset)
    while link and link.pair and link.pair is not pair:
        link = asset_links(state).get(link.parent)
    return bool(link and link.pair)
