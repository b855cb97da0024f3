"""Each adversary runs on both engines, and a seed chooses between them."""

from __future__ import annotations

import pytest

from chaos.seeded_engine import engine_of
from exchange.engine.build import BUILT_ENGINES
from exchange.engine.reference.accounts import withdrawable
from exchange.engine.reference.risk.account_value.lagging_positions import PriceLagCharge
from exchange.model.versions.rules_version import NEWEST_RULES
from tests.properties.adversary import play
from tests.properties.discovery_adversary import DiscoveryAdversary
from tests.properties.discovery_setups import VENUES
from tests.properties.perpetual_adversary import PerpetualAdversary
from tests.properties.price_adversary import PriceAdversary

WITHDRAWAL_AFTER_A_PUMP = 24
"""A seed of the discovery adversary that draws the reference engine."""


@pytest.mark.parametrize("engine", BUILT_ENGINES)
@pytest.mark.parametrize(
    ("player", "seeds"),
    [
        pytest.param(PerpetualAdversary, (0, 1), id="perpetual"),
        pytest.param(PriceAdversary, (0, 1), id="price"),
        pytest.param(DiscoveryAdversary, (5, 20, WITHDRAWAL_AFTER_A_PUMP), id="discovery"),
    ],
)
def test_an_adversary_finds_nothing_on_either_engine(player, seeds, engine):
    for seed in seeds:
        found = play(seed, engine=engine, player=player)
        assert not found, "\n".join(map(str, found.values()))


def test_the_seeds_play_every_venue_on_every_engine():
    played = {(seed % len(VENUES), engine_of(seed)) for seed in range(100)}

    assert len(played) == len(VENUES) * len(BUILT_ENGINES)


def test_a_fault_of_the_reference_engine_is_found_and_says_how_to_replay_it(monkeypatch):
    monkeypatch.setattr(withdrawable, "price_lag_charge", lambda *_: PriceLagCharge())

    found = play(WITHDRAWAL_AFTER_A_PUMP, player=DiscoveryAdversary)

    assert str(found["unfunded withdrawal after a pump"]).endswith(
        "replay: python -m tests.properties.discovery_adversary "
        f"--first {WITHDRAWAL_AFTER_A_PUMP} --seeds 1 --rules {NEWEST_RULES} --engine reference"
    )
