"""A robust z-score of each active minute against the owner's own earlier ones."""

from __future__ import annotations

from math import exp, log1p
from statistics import NormalDist, median

from exchange.services.surveillance.detection.state import Finding, Trader
from exchange.services.surveillance.thresholds import Thresholds

FEATURES = ("orders", "cancels", "fills", "order volume")
ORDERS, CANCELS, FILLS, VOLUME = range(4)
BASELINE_MIN, BASELINE_MAX = 15, 60
_MAD_PER_SIGMA = NormalDist().inv_cdf(0.75)
_SIGMA_MIN = 0.6  # or any change by a perfectly regular account would be extreme


def close_minute(limits: Thresholds, trader: Trader) -> Finding | None:
    """Score the minute that ended, and add it to the baseline."""
    largest, past, values = trader.largest, trader.baseline, list(map(log1p, trader.minute))
    trader.minute, trader.largest = [0] * len(FEATURES), None
    if largest is None:
        return None
    trader.baseline = [*past, values][-BASELINE_MAX:]
    if len(past) < BASELINE_MIN:
        return None
    scores = []
    for feature, value, *earlier in zip(FEATURES, values, *past, strict=True):
        usual = median(earlier)
        sigma = max(median(abs(one - usual) for one in earlier) / _MAD_PER_SIGMA, _SIGMA_MIN)
        is_record = value > max(earlier)
        scores.append(((value - usual) / sigma, feature, exp(value - usual), is_record))
    score, feature, factor, is_record = max(scores)
    trader.score = score, feature
    if score < limits.anomaly_score or not is_record:
        return None
    return Finding(
        "anomaly",
        score / max(limits.anomaly_score, 1),
        f"{feature.capitalize()} in one minute reached {factor:.0f} times the account's median "
        f"of {len(past)} active minutes (score {score:.1f}). The largest order is attached.",
        [largest],
    )
