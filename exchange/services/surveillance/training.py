"""Fits the outlier model to a venue's active minutes, with scikit-learn."""

from __future__ import annotations

import random
from typing import Any

from exchange.errors import OperatorFault
from exchange.files.extras import install_hint
from exchange.services.surveillance.detection.outliers import MixtureComponent, OutlierModel

MINUTES_MIN, MINUTES_MAX = 1000, 200_000
STYLES = 12
VARIANCE_MIN = 0.05
"""Or any change by a perfectly regular trader would be extreme."""


class TrainingSample:
    """A uniform sample of traders' minutes, for training surveillance's outlier model.

    It has at most MINUTES_MAX feature vectors; equal input gives an equal sample.
    """

    def __init__(self) -> None:
        self.minutes: list[list[float]] = []
        self._seen, self._chance = 0, random.Random(0)

    def add(self, values: list[float]) -> None:
        """Offer the next minute."""
        self._seen += 1
        if len(self.minutes) < MINUTES_MAX:
            self.minutes.append(values)
        elif (at := self._chance.randrange(self._seen)) < MINUTES_MAX:
            self.minutes[at] = values


def mixture_of(minutes: list[list[float]]) -> Any:
    """The fitted GaussianMixture. Raises OperatorFault."""
    try:
        from sklearn.mixture import GaussianMixture
    except ModuleNotFoundError:
        raise OperatorFault(f"training needs: {install_hint('train')}") from None
    if len(minutes) < MINUTES_MIN:
        raise OperatorFault(
            f"the period has {len(minutes):,} active minutes of owners, and training needs "
            f"{MINUTES_MIN:,}; choose a longer one with --from"
        )
    styles = min(STYLES, len(set(map(tuple, minutes))))
    mixture = GaussianMixture(
        styles, covariance_type="diag", reg_covar=VARIANCE_MIN, random_state=0
    )
    return mixture.fit(minutes)


def train(minutes: list[list[float]], alert_share: float) -> OutlierModel:
    """A model under which at most this share of these minutes would raise an alert."""
    mixture = mixture_of(minutes)
    scores = sorted((-mixture.score_samples(minutes)).tolist(), reverse=True)
    parts = (part.tolist() for part in (mixture.weights_, mixture.means_, mixture.covariances_))
    return OutlierModel(
        version=1,
        minutes=len(minutes),
        threshold=scores[int(alert_share * len(scores))] + 1e-6,
        styles=[MixtureComponent(*style) for style in zip(*parts, strict=True)],
    )
