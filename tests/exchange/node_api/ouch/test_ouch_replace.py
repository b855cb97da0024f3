"""The four outcomes of a Replace in Nasdaq's specification, and those of older editions."""

from __future__ import annotations

import pytest

from exchange.native.loop import why_unavailable
from tests.exchange.node_api.ouch.test_ouch_native import lent
from tests.ouch_rig import cancel, enter, replace

PRICE = 99_0000
INVALID = [(0, PRICE, "Y"), (10, 0, "Y"), (10, PRICE + 1, "Y"), (10, PRICE, "?"), (0, PRICE, "N")]


@pytest.mark.parametrize("node", [{}, {"codec": "python", "engine": "reference"}])
async def test_a_replace_has_nasdaqs_answers(start, node):
    v = await start(node=node, cancel_on_disconnect=False)
    alice, sent = await v.ouch("alice"), []
    alice.reads_on = True

    async def ask(*requests):
        if not (node or why_unavailable()):
            await lent(v, alice)
        sent.extend(requests)
        return await alice.ask(*requests)

    await ask(enter("t0"))
    for number, (shares, price, display) in enumerate(INVALID):
        old, new = f"t{number}", f"t{number + 1}"
        invalid = replace(old, new, shares, price, display=display)
        assert await ask(invalid) == ("C", old, 10, "U")
        assert (await ask(invalid, enter(new)))[:2] == ("A", new)
    with_used_token = replace(new, "t0", 10, PRICE + 1)
    assert (await ask(with_used_token, cancel(new, 9))) == ("C", new, 1, "U")
    await ask(cancel(new))

    for token in "abcd":
        await ask(enter(token, "B", 10, PRICE))
    assert (await ask(replace("a", "same", 10, PRICE)))[:2] == ("U", "same")
    assert (await ask(replace("b", "fewer", 5, PRICE)))[:2] == ("U", "fewer")
    assert await ask(cancel("c", 5)) == ("C", "c", 5, "U")
    assert await ask(replace("d", "dark", 10, PRICE, display="N")) == ("J", "dark", "D")
    assert (await alice.ask(*sent, enter("last", "B", 1, 98_0000)))[:2] == ("A", "last")
    (await v.ouch("bob")).send(enter("sweep", "S", 30, PRICE))
    assert [one.token for one in await alice.take(4)] == ["c", "d", "same", "fewer"]

    await v.admin.set_edition("0.4")
    assert await ask(replace("last", "x", 0, 98_0000)) == ("J", "x", "Z")
    assert await ask(replace("last", "y", 1, 98_0000)) == ("J", "y", "O")
    assert await ask(replace("last", "z", 1, 98_0000, display="?")) == ("J", "z", "D")

    await v.restart_node()
    again = await v.ouch("alice", session=alice.session)
    await again.take(len(alice.received) - 1)
    assert again.received == alice.received
