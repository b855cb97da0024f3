"""Abuse across accounts, instruments and hours; its look-alikes; and the learned model."""

from __future__ import annotations

import msgspec
import pytest

from exchange.errors import OperatorFault
from exchange.feeds.refdata.directory import Directory
from exchange.files.documents import load
from exchange.services.surveillance import training
from exchange.services.surveillance.cases import alert_message
from exchange.services.surveillance.detection.insider import InsiderInquiry
from exchange.services.surveillance.detection.outliers import OutlierModel
from exchange.services.surveillance.monitoring import monitor
from exchange.services.surveillance.thresholds import Thresholds
from tests.exchange.services.surveillance.flows import (
    ABUSE,
    INNOCENT,
    Session,
    played,
    usual_minutes,
)

DAY_S = 86_400


def directory_of(batches):
    directory = Directory()
    for batch in batches:
        directory.on_batch(batch)
    return directory


@pytest.mark.parametrize("flow", [*ABUSE, *INNOCENT])
def test_an_episode_raises_one_alert_and_its_look_alike_none(flow, monkeypatch):
    alerts = played(flow, 0).alerts()
    assert [alert.pattern in ABUSE[flow] for alert in alerts] == [True] * (flow in ABUSE)
    monkeypatch.setattr(monitor, "FOLD", None)
    assert played(flow, 0).alerts() == alerts


@pytest.mark.parametrize(("gap_s", "found"), [(4, ["layering"]), (11, [])])
def test_layers_may_be_withdrawn_one_by_one(gap_s, found):
    s = Session(0)
    layers = [s.order("x", -1, s.size(3, 4), 2 + level) for level in range(6)]
    s.order("x", 1, s.unit, 1)
    s.order("taker1", -1, s.unit)
    for order_id in layers:
        s.pause(gap_s, gap_s)
        s.market.cancel("x", order_id)
    assert [alert.pattern for alert in s.alerts()] == found


@pytest.mark.parametrize(("hit", "found"), [(200, []), (20, ["spoofing"])])
def test_hedging_what_a_large_order_bought_is_not_spoofing(hit, found):
    s = Session(0)
    call = s.option("call")
    for _ in range(3):
        s.order("x", 1, 10_000, 1)
        s.order("taker1", -1, hit)
        for who, way in (("maker1", 1), ("x", -1)):
            s.order(who, way, 2, symbol=call, price="2", tif="day")
        s.market.cancel_all("x")
        s.wait(100, 120)
    assert [alert.pattern for alert in s.alerts()] == found


def test_evidence_from_an_option_has_its_symbol_and_units():
    batches = played("through_options", 0).market.drain().batches
    (alert,) = monitor.Monitor(Thresholds()).feed(batches)
    message = alert_message(alert, directory_of(batches))
    (fill,) = (one for one in message.evidence if one.kind == "fill")
    assert (message.symbol, fill.symbol in {"CALL", "PUT"}, fill.price) == ("ABC", True, "2")


def test_a_future_is_linked_to_the_underlying_that_the_thresholds_name():
    def alerts(**limits):
        s = Session(0)
        expiry_ns = s.market.now_ns + 90 * DAY_S * 10**9
        s.market.add_instrument("ABCZ6", asset_class="future", expiry_ts_ns=expiry_ns)
        for _ in range(2):
            s.order("x", -1, s.size(8, 10), 2)
            s.order("maker1", -1, 5, 0, "ABCZ6")
            s.order("x", 1, 5, 0, "ABCZ6")
            s.market.cancel_all("x")
            s.wait(100, 120)
        return [alert.pattern for alert in s.alerts(Thresholds(**limits))]

    assert (alerts(), alerts(underlyings={"ABC??": "ABC"})) == ([], ["spoofing"])


@pytest.mark.parametrize(
    ("trades", "found"),
    [
        ([(1, "ABC", 100)], "bought a net 100 before"),
        ([(12, "ABC", 100)], "bought a net 100 before"),
        ([(12, "ABC", 100), (1, "ABC", 1), (7, "ABC", 2)], "bought a net 100 before"),
        ([(22, "ABC", 50), (17, "ABC", 50), (12, "ABC", 50)], "bought a net 150 before"),
        ([(1, "CALL", 20)], "bought a net 2000 through CALL"),
        ([(1, "PUT", -20)], "bought a net 2000 through PUT"),
        ([(1, "PUT", 20)], None),
        ([(1, "ABC", 100), (1, "CALL", -1)], None),
        ([(35, "ABC", 100)], None),
        ([(days, "ABC", 100) for days in range(1, 60, 5)], None),
        ([(days, "ABC", 100) for days in range(2, 60, 14)], None),
        ([(1, "ABC", 900), *((days, "ABC", 100) for days in (16, 30, 44))], "each of 3 earlier"),
    ],
)
def test_an_insider_is_followed_into_options_and_earlier_weeks(trades, found):
    s = Session(0)
    s.option("call"), s.option("put")
    news_ns = s.market.now_ns + 70 * DAY_S * 10**9
    for days, symbol, qty in sorted(trades, reverse=True):
        s.market.advance_to(news_ns - days * DAY_S * 10**9)
        for who, way in (("y", -qty), ("x", qty)):
            s.order(who, way, abs(qty), 0, symbol)
    batches, insiders = s.market.drain().batches, {s.market.account_id("x"): [(0, news_ns)]}
    inquiry = InsiderInquiry("ABC", news_ns, 1, "a bid", insiders, Thresholds())
    alerts = inquiry.alerts(inquiry.instruments(directory_of(batches)), [batches])
    assert [found in alert.explanation for alert in alerts] == [True] * bool(found)


@pytest.mark.slow
def test_a_model_file_scores_as_scikit_learn_does_and_finds_what_it_never_saw(tmp_path):
    minutes = usual_minutes(range(5))
    (file := tmp_path / "model.json").write_bytes(
        msgspec.json.encode(training.train(minutes, 0.001))
    )
    model = load(file, OutlierModel)
    expected = -training.mixture_of(minutes).score_samples(minutes[:300])
    assert [*map(model.score, minutes[:300])] == pytest.approx(list(expected))
    no_rules = Thresholds(disabled=("wash_trade", "anomaly"))
    assert "outlier" in {one.pattern for one in played("wash_pair", 0).alerts(no_rules, model)}
    assert not played("slices", 99).alerts(no_rules, model)

    model.styles[0].variances[0] = 0.0
    file.write_bytes(msgspec.json.encode(model))
    with pytest.raises(OperatorFault, match="variances"):
        load(file, OutlierModel)
    with pytest.raises(OperatorFault, match="has 10 active minutes"):
        training.train(minutes[:10], 0.001)
