"""Split a market's name into its base and quote asset."""

from __future__ import annotations

import re

_USUAL_QUOTES = "FDUSD|USDT|USDC|USD|EUR|GBP|JPY|BTC|ETH"
USUAL_PAIR = re.compile(rf"([A-Z0-9]{{2,}}?)[-_/]?({_USUAL_QUOTES})")
"""A name of this form is listed as BASE-QUOTE. Other pairs keep their spelling."""

_RARER_QUOTES = (
    "TUSD|BUSD|RLUSD|PYUSD|USDP|USDS|USDE|USD1|DAI|AEUR|EURI|BNB|SOL|XRP|TRX|DOGE|"
    "TRY|BRL|ARS|MXN|COP|PLN|RON|CZK|UAH|RUB|ZAR|NGN|IDR|KRW|INR|AUD|CAD|CHF"
)
QUOTES = sorted(f"{_USUAL_QUOTES}|{_RARER_QUOTES}".split("|"), key=len, reverse=True)
COINS = re.compile(
    "BTC|XBT|ETH|BNB|SOL|XRP|ADA|DOGE|TRX|LTC|BCH|DOT|LINK|AVAX|MATIC|SHIB|PEPE|XLM|ATOM|ETC|"
    "UNI|NEAR|SUI|ARB|APT|TON|FIL|AAVE|USDT|USDC|FDUSD"
)
"""They decide whether DOTUSD ends in USD or TUSD, and that ABNB is no pair."""


def split_pair(name: str, *, is_binance: bool = False) -> tuple[str, str] | None:
    """Of a name in capitals; None if it is no pair. All of Binance's spot symbols are pairs."""
    if found := re.fullmatch(r"([A-Z0-9]+)[-_/]([A-Z0-9]+)", name):
        base, quote = found.groups()
        is_asset = re.fullmatch(r"(?!PERP|SWAP|SPOT)[A-Z]{3,5}", quote)
        return (base, quote) if quote in QUOTES or (COINS.fullmatch(base) and is_asset) else None
    if not re.fullmatch(r"[A-Z0-9]+", name):
        return None
    splits = [(name[: -len(x)], x) for x in QUOTES if name.endswith(x) and name != x]
    if certain := [pair for pair in splits if COINS.fullmatch(pair[0])] or splits * is_binance:
        return certain[0]
    if found := USUAL_PAIR.fullmatch(name) or re.fullmatch(r"(\w)(USDT|USDC)", name):
        return found[1], found[2]
    return None
