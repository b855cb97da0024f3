"""Settings by which a member could take what is not his are told to who makes them."""

from __future__ import annotations

import pytest

from cli.security.weak_settings import loss_bp, warn_of_breaker, warn_of_margin
from exchange.client.messages import AccountLimits, Instrument, TradingRules


def stock(static_band_bp: int) -> Instrument:
    return Instrument(
        symbol="ABC",
        status="INSTRUMENT_STATUS_ACTIVE",
        reference_price=10**9,
        static_band_bp=static_band_bp,
    )


def margin_account(initial_margin_bp: int = 0) -> AccountLimits:
    return AccountLimits(
        member="m1",
        account="prop",
        account_type="ACCOUNT_TYPE_MARGIN",
        initial_margin_bp=initial_margin_bp,
    )


def test_a_short_position_loses_most_from_end_to_end() -> None:
    """Sold at 80, bought back at 120."""
    assert loss_bp(2_000) == 5_000
    assert loss_bp(0) > 10_000  # no band


@pytest.mark.parametrize(
    ("band_bp", "initial_margin_bp", "is_told"),
    [(2_000, 0, False), (2_001, 0, True), (0, 0, True), (500, 1_000, True), (400, 1_000, False)],
)
def test_a_band_wider_than_the_margin_is_told(
    capsys: pytest.CaptureFixture[str], band_bp: int, initial_margin_bp: int, *, is_told: bool
) -> None:
    warn_of_margin([stock(band_bp)], [AccountLimits(), margin_account(initial_margin_bp)])
    assert ("of ABC" in capsys.readouterr().err) == is_told


@pytest.mark.parametrize(
    ("scope", "band_bp", "is_told"),
    [
        ("INSTRUMENT", 0, True),
        ("INSTRUMENT", 700, True),
        ("INSTRUMENT", 600, False),
        ("MARKET", 0, False),
    ],
)
def test_a_breaker_without_a_band_is_told(
    capsys: pytest.CaptureFixture[str], scope: str, band_bp: int, *, is_told: bool
) -> None:
    rules = TradingRules(
        breaker_scope=f"BREAKER_SCOPE_{scope}",
        breaker_levels_bp=[700, 1300, 2000],
        dynamic_band_bp=band_bp,
    )
    warn_of_breaker("ABC", rules)
    assert ("can halt ABC" in capsys.readouterr().err) == is_told
