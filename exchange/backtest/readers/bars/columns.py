"""Find the columns of bars and of corporate actions under the names that their sources use."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from exchange.backtest.readers import headings
from exchange.backtest.readers.headings import bare

Places = dict[str, int]
PRICES = ("open", "high", "low", "close")
_ACTIONS = {
    "dividend": "dividends div_cash ex_dividend dividend_amount cash_amount cash_dividend",
    "split": "stock_splits stock_split splits split_ratio split_factor split_coefficient",
}
_NAMES = _ACTIONS | {
    "time": "window_start gmt_time local_time trade_date trading_date start_time start begin unix "
    "unix_timestamp epoch t dt day dtyyyymmdd data datum fecha tarih дата 日期 时间 日付 "
    "交易日期 交易日 時間 年月日 日時 일자 날짜 tradedate",
    "open": "o opening first eroffnung erster apertura abertura ouverture ouv otwarcie 开盘 开盘价 "
    "開盤 開盤價 始値 시가 откр открытие",
    "high": "h max highest hoch maximo maxima massimo plus_haut najwyzszy 最高 最高价 "
    "最高價 高値 고가 макс максимум",
    "low": "l min lowest tief minimo minima plus_bas najnizszy 最低 最低价 "
    "最低價 安値 저가 мин минимум",
    "close": "c close_last closing close_close_price_adjusted_for_splits last last_price price "
    "settle schluss schlusskurs zuletzt cierre cerrar ultimo fechamento cloture dernier "
    "zamkniecie 收盘 收盘价 收盤 收盤價 終値 종가 закр закрытие цена",
    "volume": "v real_volume base_volume total_volume total_traded_quantity total_trade_quantity "
    "shares_traded no_of_shares volumen wolumen 成交量 成交股數 出来高 거래량 объем объём",
    "prev_close": "pre_close previous_close 前收盘 前收盘价 昨收 昨收价",
    "turnover": "amount 成交额 成交金额",
    "adj_close": "adjusted_close close_adj close_adjusted adjusted "
    "adj_close_adjusted_close_price_adjusted_for_splits_and_dividend_and_or_capital_gain_"
    "distributions",
}
_OF_ACTION_TABLES = _ACTIONS | {
    "dividend": f"{_ACTIONS['dividend']} div",  # beside bars, that may be an indicator
    "time": "ex_date ex_dividend_date ex_eff_date ex_div_date execution_date effective_date",
    "action": "type",
    "value": "amount ratio",
    "split_from": "",
    "split_to": "",
}
_FIELD = r"adj(?:usted)?[\W_]*close|adjusted$|open|high|low|close|volume"
_AFFIXED = (re.compile(rf"()\W*({_FIELD})(.*)"), re.compile(rf"(.*?)({_FIELD})\W*()"))
_SIDES = ("mid", "bid", "ask")
_PAIR = 2
_MISLEADING = {"prev_close": {"series"}, "turnover": {"oi", "openinterest", "持仓量"}}
"""NSE's files, which have a series, never adjust the first. That of futures has a multiplier."""


def bar_columns(
    names: Sequence[str], mapped: Mapping[str, str], tickers: Sequence[str] = ()
) -> dict[str, Places]:
    """The positions of our columns, by the symbol that the heading names, or by "".

    `tickers` is a second heading row. The result is empty for a table of another kind.
    """
    if headings.shape_of(headings.places_of(names, mapped)) in {"events", "quotes", "levels"}:
        return {}
    if any(tickers):
        return _by_ticker(names, mapped, tickers)
    if places := _places(names, mapped):
        return {"": places}
    fields, affixes = zip(*map(_without_affix, names), strict=True) if names else ((), ())
    found = _by_ticker(fields, mapped, affixes)
    side = next((one for one in _SIDES if one.upper() in found), "")
    if side or len(found) == 1:
        return {"": found[side.upper() or next(iter(found))]}
    return found


def action_columns(names: Sequence[str], mapped: Mapping[str, str]) -> Places:
    """The positions of our columns in a table of splits or dividends; empty for another kind."""
    places, own = headings.places_of(names, mapped), _named(names, _OF_ACTION_TABLES)
    if headings.shape_of(places) or places.keys() & {"price", *PRICES}:
        return {}
    if "time" in own and "time" not in mapped and bare(names[own["time"]]) != "time":
        places["time"] = own["time"]
        if "value" in own and not own.keys() & _ACTIONS.keys():
            own["split" if bare(names[own["value"]]) == "ratio" else "dividend"] = own["value"]
    places = own | {k: v for k, v in places.items() if k in {"time", "symbol", *_ACTIONS}}
    kinds = [{"dividend"}, {"split"}, {"split_from", "split_to"}]
    if "action" in map(bare, names):
        kinds.append({"action", "value"})
    return places if "time" in places and any(x <= places.keys() for x in kinds) else {}


def _by_ticker(
    names: Sequence[str], mapped: Mapping[str, str], tickers: Sequence[str]
) -> dict[str, Places]:
    """A column without a ticker belongs to all."""
    found = {}
    for ticker in dict.fromkeys(filter(None, tickers)):
        own = [x if of in {"", ticker} else "other" for x, of in zip(names, tickers, strict=True)]
        if places := _places(own, mapped):
            found[ticker.upper()] = places
    return found


def _without_affix(name: str) -> tuple[str, str]:
    """The field and the rest of a name such as "AAPL.Open", "BidLow" or "Close_AAPL"."""
    for pattern in _AFFIXED:
        if (found := pattern.fullmatch(name.lower())) and "time" not in name.lower():
            return found[2], re.sub(r"^[\W_]+|[\W_]+$", "", found[1] + found[3])
    return name, ""


def _named(names: Sequence[str], aliases: Mapping[str, str]) -> Places:
    plain = [bare(re.sub(r"^\d[ab]?\. ", "", name)) for name in names]  # "1. open"
    found = {}
    for ours, others in aliases.items():
        for name in map(bare, (ours, *others.split())):
            if name in plain:
                found[ours] = plain.index(name)
                break
    return found


def _places(names: Sequence[str], mapped: Mapping[str, str]) -> Places:
    places = headings.places_of(names, mapped)
    taken = {places[name] for name in mapped if name in places}
    free = ["other" if at in taken else name for at, name in enumerate(names)]
    plain = list(map(bare, free))
    if "time" in places and not plain[places["time"]]:
        del places["time"]  # an index without a name may only count the rows
    places = _named(free, _NAMES) | places
    if not places.keys() >= {*PRICES}:
        return {}
    if "timeopen" in plain and "time" not in mapped:
        places["time"] = plain.index("timeopen")
    if "time" not in places:
        timed = [
            at for at, name in enumerate(plain) if re.search("^(date|time)|(date|time)$", name)
        ]
        if not timed and plain[0] not in {"", "index", "unnamed0"}:
            return {}
        places["time"] = timed[0] if timed else 0
    if "date" not in places and (day := _named(free, {"date": _NAMES["time"]})):
        places |= day
    volumes = [at for at, name in enumerate(plain) if name.startswith("volume")]
    if "volume" not in places and len(volumes) == _PAIR:
        places["volume"], places["other_volume"] = volumes
    for name, signs in _MISLEADING.items():
        if name not in mapped and signs.intersection(plain):
            places.pop(name, None)
    kept = {"time", "date", "arrival", "venue", "symbol", "close_time", "other_volume", *_NAMES}
    return {k: v for k, v in places.items() if k in kept and not headings.is_left_out(k, mapped)}
