"""Exchange rates between the assets that spot pairs connect (R13.3).

Connected assets form one margin pool, which is valued in its root currency: the first quote
currency that is no pair's base. Every other asset is valued along the shortest chain of pairs to
the root, older pairs first.
"""

from __future__ import annotations

from collections import deque

from exchange.engine.reference.risk.prices.marks import valuation_price
from exchange.engine.reference.state import AssetLink, Listing, State
from exchange.model.enums import InstrumentStatus
from exchange.model.units import CASH_DECIMALS, CASH_SCALE

RATE_MAX = 1 << 110
AMOUNT_MAX = 1 << 125
"""These two bounds keep converted amounts, their sums and their margins within 256 bits."""


def asset_links(state: State) -> dict[str, AssetLink]:
    """The pair that values each pooled asset. An asset comes after the one it is valued in.

    The result is cached in `state.asset_links`.
    """
    if state.asset_links is not None:
        return state.asset_links
    pairs = [
        listing
        for listing in state.listings.values()
        if listing.instrument.base_asset and listing.instrument.status == InstrumentStatus.ACTIVE
    ]
    neighbours: dict[str, list[tuple[str, Listing]]] = {}
    for pair in pairs:
        base = pair.instrument.base_asset
        quote = pair.instrument.currency
        neighbours.setdefault(base, []).append((quote, pair))
        neighbours.setdefault(quote, []).append((base, pair))
    bases = {pair.instrument.base_asset for pair in pairs}
    quotes = [pair.instrument.currency for pair in pairs]
    links: dict[str, AssetLink] = {}
    # The sort is stable: currencies that are no pair's base come first, older pairs first.
    for root in sorted(quotes, key=lambda currency: currency in bases):
        if root in links:
            continue
        links[root] = AssetLink(root)
        queue = deque([root])  # a breadth-first search finds the shortest chains
        while queue:
            parent = queue.popleft()
            for asset, pair in neighbours[parent]:
                if asset not in links:
                    links[asset] = AssetLink(root, parent, pair)
                    queue.append(asset)
    state.asset_links = links
    return links


def root_currency(state: State, asset: str) -> str:
    """The currency in which an asset's margin is computed: its pool's root, or else itself."""
    link = asset_links(state).get(asset)
    return link.root if link else asset


def display_unit_price(listing: Listing) -> int:
    """The valuation price in cash units per displayed unit; 0 if it is missing or not positive."""
    instrument = listing.instrument
    mark = max(valuation_price(listing) - instrument.price_offset, 0)
    return int(mark * 10 ** (CASH_DECIMALS - instrument.price_decimals))


def asset_rate(state: State, asset: str) -> int:
    """A pooled asset's exchange rate, in the root's cash units per whole unit; 0 = it has none."""
    links = asset_links(state)
    rate = CASH_SCALE
    while pair := links[asset].pair:
        price = display_unit_price(pair)
        is_base = asset == pair.instrument.base_asset
        rate = to_root(price, rate) if is_base else from_root(rate, price)
        if rate > RATE_MAX:
            return 0
        asset = links[asset].parent
    return rate


def to_root(amount: int, rate: int) -> int:
    """Convert an amount of an asset to the root currency at `rate`, rounded down."""
    return _bounded(amount) * rate // CASH_SCALE


def from_root(amount: int, rate: int) -> int:
    """Convert an amount of the root currency to an asset, rounded down; 0 without a rate."""
    return _bounded(amount) * CASH_SCALE // rate if rate else 0


def _bounded(amount: int) -> int:
    return max(-AMOUNT_MAX, min(amount, AMOUNT_MAX))


def value_in_root(state: State, amount: int, currency: str) -> int:
    """Convert an amount to the currency in which its margin is computed, at the current rate."""
    is_pooled = currency in asset_links(state)
    return to_root(amount, asset_rate(state, currency) if is_pooled else CASH_SCALE)


def rate_depends_on(state: State, asset: str, pair: Listing) -> bool:
    """Whether an asset's exchange rate depends on a pair's price."""
    link = asset_links(state).get(asset)
    while link and link.pair and link.pair is not pair:
        link = asset_links(state).get(link.parent)
    return bool(link and link.pair)
