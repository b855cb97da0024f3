"""Alice's FIX client funds a position in a perpetual, and loses it."""

from __future__ import annotations

from tests.exchange.services.perpetuals.rig import fund, list_perpetual
from tests.perpetual_rig import set_index


async def perpetuals(fix, venue):
    admin, symbol = venue.admin, f"{fix.name}-PERP"
    fix.symbol = symbol
    await list_perpetual(admin, symbol)
    await fund(admin, "bob", "1000", symbol)
    await admin.adjust_cash("alice", "alice", "USD", "300", reason="wire")
    for request in ("35=c|320=d|321=1|55=@", "35=x|320=l|559=0|55=@"):
        assert "tiers=1000000:10:0.05" in (await fix.ask(request, "167=FUT|762=PERP"))[58]

    move, change = "35=AY|895=0|55=@", "35=AL|709=3|712=1|55=@"
    await fix.ask(f"{move}|902=a|903=0|53=300", "35=AZ|902=a|905=1")
    await fix.ask(f"{move}|902=a|903=0|53=300", "905=1|58=applied before")
    for wrong in ("902=a|53=1", "902=b|53=301", "902=c|53=-1", "902=d|53=1|15=EUR"):
        await fix.ask(f"{move}|903=3|{wrong}", "35=AZ|905=3")
    for wrong in ("710=a", "710=b|20005=11", "710=c|20006=X", "710=d|20005=99999999999"):
        await fix.ask(f"{change}|{wrong}", "35=AM|722=2")
    await fix.ask(f"{change}|710=e|20005=5|20006=I", "35=AM|710=e|722=3")

    await venue.client("bob").submit_order(symbol, "sell", 10, "100")
    order = "35=D|55=@|167=FUT|762=PERP|54=1|40=2|38=10|44=100"
    await fix.ask(f"{order}|11=@x|20005=2", "150=8")
    await fix.ask(f"{order}|11=@a", "150=0")
    await fix.expect("150=F")
    await fix.ask(f"{move}|902=e|903=0|53=40|20006=I", "905=1")
    await fix.ask(f"{move}|902=f|903=3|53=60", "905=1")
    await fix.ask("35=AN|710=p|724=0|55=ABC", "35=AO|729=2")
    await fix.ask("35=AN|710=p|724=0|55=@", "35=AO|727=1|729=0")
    report = await fix.expect("35=AP|704=10|705=0|730=100|734=100|707=FMTM,CASH|708=0,240")
    assert report[58].startswith("leverage=5 margin_mode=I liquidation_price=80 ")

    marks = "35=V|262=m|264=0|267=3|269=3|269=6|269=C|146=1"
    await fix.ask(f"{marks}|55=ABC|263=0", "35=Y|281=8")
    first = await fix.ask(f"{marks}|55=@|263=1", "35=W|269=3,6,C|270=100,100|271=10")
    assert first[58].startswith("funding_rate=0 ")
    await set_index(admin, "99", symbol)
    while (update := await fix.expect("35=X")).every(269) == ["6"]:  # a funding time has passed
        assert update[270] == "100"
    assert update.every(270) == ["99", "99"]
    fix.send(f"{marks}|55=@|263=2")
    await fix.expect_nothing_more()

    await set_index(admin, "70", symbol)
    await fix.expect("150=0|58=LIQUIDATION|54=2|38=10")
    await fix.expect("150=F|58=LIQUIDATION|39=2|31=76")
    await fix.ask("35=AD|568=t|569=1|55=@", "35=AQ|749=0")
    assert [(await fix.expect("35=AE")).get(58) for _ in range(2)] == [None, "LIQUIDATION"]
