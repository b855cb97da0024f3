"""`exctl order submit-list` names the mistake in a list."""

from __future__ import annotations

from tests.exchange.services.audit.rig import exctl
from tests.service_rig import venue


def bracket(entry, stop, profit, link="--oco s"):
    side = "sell" if entry.startswith("buy") else "buy"
    return (
        f"{entry} --cl-ord-id e",
        f"{side} 10 --type stop --stop {stop} --parent e --cl-ord-id s",
        f"{side} 10 {profit} --parent e --cl-ord-id p {link}",
    )


async def test_a_wrong_list_is_refused_with_its_fix(tmp_path):
    submit = "order", "submit-list", "--member", "alice", "ABC"
    oco = "sell 10 95 --cl-ord-id p", "sell 10 --type stop --stop 97 --oco p"
    async with venue(tmp_path) as v:
        for orders, code, words in (
            (bracket("buy 10 99", 105, 95), 2, "must be below the entry at 99"),
            (bracket("sell 10 99", 95, 105), 2, "must be above the entry at 99"),
            (bracket("buy 10 99", 95, 98), 2, "must be below the take-profit at 98"),
            (bracket("buy 10 market", 105, 95), 2, "must be below the take-profit at 95"),
            (oco, 2, "must be below the take-profit at 95"),
            (bracket("buy 10 99", 95, 105, link=""), 2, "--oco ID"),
            (bracket("buy 10 99", 95, "105.001"), 1, "tick"),
            (bracket("sell 10 99", 105, 95), 1, "needs new ids"),
        ):
            assert words in await exctl(v, *submit, *orders, code=code)
        assert not await v.admin.list_orders(live_only=True)
        await exctl(
            v, "order", "submit-list", "--member", "bob", "ABC", *bracket("buy 10 99", 95, 105)
        )
        assert len(await v.admin.list_orders(live_only=True)) == 3
