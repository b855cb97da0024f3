"""What alice's FIX client says and hears, while bob trades by gRPC. Any client can run these."""

from __future__ import annotations

from datetime import UTC, datetime

from exchange.api.v1.dark_service_pb2 import DarkRules
from exchange.api.v1.risk_service_pb2 import FeeSchedule
from exchange.client import instrument
from exchange.client.messages import Mark, MatchingRules
from exchange.model.notation.identifiers import is_isin
from exchange.model.store.namespaces import DELIVERABLES
from exchange.protocols.fix.codec import FIX42, FIX44, FIXT11
from tests.waiting import eventually

BUY = "55=@|54=1|40=2"


async def list_instrument(admin, symbol, kind="equity", **terms):
    terms = {"tick_size": "0.01", "qty_decimals": 2, "reference_price": "100"} | terms
    await admin.create_instrument(instrument(symbol, kind, currency="USD", mic="XLOC", **terms))
    await admin.open_session(symbol)


async def play(dialogue, fix, venue):
    fix.symbol = f"S{len(await venue.admin.list_instruments())}"
    await list_instrument(venue.admin, fix.symbol)
    bob = venue.client("bob")

    async def trade(side, qty, price):
        outcome = await bob.submit_order(fix.symbol, side, str(qty), str(price))
        assert not outcome.is_rejected

    await dialogue(fix, trade, venue.admin)
    await fix.expect_nothing_more()


async def life_of_an_order(fix, trade, admin):
    await fix.ask(f"35=D|11=@a|{BUY}|38=10.5|44=100.250", "150=0|39=0|38=10.5|44=100.25|6=0")
    await trade("sell", 4, 100)
    await fix.expect("150=F|39=1|11=@a|32=4|31=100.25|14=4|151=6.5|6=100.25|851=1")
    await fix.ask(f"35=G|11=@b|41=@a|{BUY}|38=8|44=99", "150=5|39=1|11=@b|41=@a|151=4|44=99")
    await fix.ask("35=G|11=@c|41=@b|55=@|54=2|40=2|38=9", "35=9|434=2|39=1|41=@b")
    await fix.ask("35=H|11=@b|55=@|54=1|790=s", "150=I|39=1|790=s|14=4")
    await fix.ask("35=F|11=@d|41=@b|55=@|54=1", "150=4|39=4|11=@d|41=@b|151=0|14=4")
    await fix.ask("35=F|11=@e|41=@b|55=@|54=1", "35=9|434=1|102=0|39=4")
    await fix.ask("35=F|11=@f|41=@x|55=@|54=1", "35=9|102=1|39=8|37=NONE")
    await fix.ask(f"35=G|11=@g|41=@x|{BUY}|38=1", "35=9|102=1|434=2")


async def replace_down_to_the_executed_quantity(fix, trade, admin):
    await trade("sell", 7, 100)
    fix.send(f"35=D|11=@a|{BUY}|38=10|44=100")
    await fix.ask(f"35=G|11=@b|41=@a|{BUY}|38=6|44=100", "150=0")
    await fix.expect("150=F|851=2")
    await fix.expect("150=5|39=2|11=@b|41=@a|38=7|14=7|151=0")
    await fix.ask("35=H|11=@b|55=@|54=1", "150=I|39=2|38=7")


async def correction_and_bust(fix, trade, admin):
    await fix.ask(f"35=D|11=@a|{BUY}|38=10|44=100", "150=0")
    await trade("sell", 7, 100)
    fill = await fix.expect("150=F|14=7")
    await admin.correct_trade(int(fill[527]), "wrong price", price="99")
    corrected = await fix.expect(f"150=G|19={fill[17]}|39=1|31=99|14=7|6=99|151=3")
    await admin.bust_trade(int(fill[527]), "error")
    await fix.expect(f"150=H|19={corrected[17]}|39=0|38=10|14=0|151=10|6=0|32=7")
    await fix.expect("150=D|378=5|39=0|38=3|14=0|151=3")
    await fix.ask(f"35=G|11=@b|41=@a|{BUY}|38=5|44=101", "150=5|39=0|38=5|151=5")
    await trade("sell", 5, 101)
    fill = await fix.expect("150=F|39=2|14=5|6=101")
    await admin.bust_trade(int(fill[527]), "error")
    await fix.expect(f"150=H|11=@b|19={fill[17]}|39=4|14=0|151=0")


async def self_trade(fix, trade, admin):
    await fix.ask(f"35=D|11=@a|{BUY}|38=1|44=100", "150=0")
    await fix.ask("35=D|11=@b|55=@|54=2|40=1|38=1", "150=0|40=1|44=")
    await fix.expect("150=4|11=@b|58=SELF_TRADE_PREVENTION")
    await fix.ask("35=D|11=@c|55=@|54=2|40=K|38=1|2964=100", "150=0")
    await fix.expect("150=F|11=@a")
    await fix.expect("150=F|11=@c")


async def refusals(fix, trade, admin):
    for number, (terms, code, word) in enumerate(
        [
            ("55=NOPE|54=1|40=1|38=1", 1, "NOPE"),
            (f"{BUY}|38=1.001|44=1", 99, "1.001"),
            (f"{BUY}|38={10**30}|44=1", 99, "OrderQty"),
            (f"{BUY}|38=-1|44=1", 99, "-1"),
            (f"{BUY}|38=1|44=100.001", 99, "tick size: 0.01 USD"),
            (f"{BUY}|38=1|44=100|1=nope", 15, "account"),
            (f"{BUY}|38=1|44=100|18=S", 11, "ExecInst"),
            (f"{BUY}|38=1|44=100|15=EUR", 11, "USD"),
            (f"{BUY}|38=1|44=100|388=0", 11, "DiscretionInst"),
            (f"{BUY}|38=1|44=100|59=6|432=20991340", 99, "20991340"),
            (f"{BUY}|38=1|44=100|18=E", 99, "can be reduced, the order has 1 to fill"),
        ]
    ):
        answer = await fix.ask(f"35=D|11=@r{number}|{terms}", f"150=8|39=8|103={code}|37=NONE")
        assert word in answer[58]
        assert "on the wire" not in answer[58]
    await fix.ask(f"35=D|11={'x' * 300}|{BUY}|38=1|44=100", "150=8")
    await fix.ask("35=BE|923=u|924=1|553=x", "35=j|372=BE|380=3")


async def duplicates(fix, trade, admin):
    order = f"11=@a|{BUY}|44=100|38="
    fix.send(f"35=D|{order}5")
    await fix.ask(f"35=D|{order}5", "150=0")
    await fix.expect("150=8|103=6|39=0|151=5")
    await fix.ask(f"35=D|{order}6", "150=8|103=6|39=0|38=5")
    await fix.ask(f"35=D|97=Y|{order}5", "150=I|39=0|151=5")
    assert [level.qty for level in (await admin.order_book(fix.symbol)).bids] == [500]


async def order_types_and_mass_requests(fix, trade, admin):
    await admin.set_dark_rules(
        fix.symbol, DarkRules(is_open=True, is_continuous=True, min_block_qty=1)
    )
    await trade("buy", 1, 99)
    await trade("sell", 1, 101)
    echoed = [
        *("40=3|99=105", "40=4|99=105|44=106", "40=P|18=a|211=2.5", "40=P|18=a|211=50|836=1"),
        *("40=P|18=a|211=2|44=110", "40=P|18=R|211=-0.05|44=100", "40=P|18=M"),
        *(f"40=2|44=98|{more}" for more in ("111=2", "111=0", "18=6", "18=G", "59=1", "59=7")),
        "40=2|44=98|59=6|126=20990101-12:00:00.000",
    ]
    for number, terms in enumerate(echoed):
        await fix.ask(f"35=D|11=@o{number}|55=@|54=1|38=10|{terms}", f"150=0|{terms}")
        if "18=R" in terms or "18=M" in terms:
            await fix.expect(f"150=D|378=3|839={98.95 if '18=R' in terms else 100}")
    await fix.ask(f"35=D|11=@dark|{BUY}|38=10|44=100|100=dark", "150=0")
    assert (await admin.get_order(f"{fix.symbol}dark", member="alice")).book == 2
    for number, terms in enumerate(("59=4", "59=3|110=5")):
        await fix.ask(f"35=D|11=@i{number}|{BUY}|38=10|44=101|{terms}", f"150=0|{terms}")
        await fix.expect("150=4|14=0")
    await fix.ask("35=G|11=@g|41=@o0|55=@|54=1|38=10|40=3|99=107", "150=5|99=107")
    await fix.ask(f"35=G|11=@h|41=@o7|{BUY}|38=9|44=98|111=2", "150=5|111=2|38=9")
    count = len(echoed) + 1
    fix.send("35=AF|584=m|585=1|55=@")
    for last in "N" * (count - 1) + "Y":
        await fix.expect(f"150=I|584=m|911={count}|912={last}")
    await fix.ask("35=q|11=@q|530=1|55=@", f"35=r|531=1|533={count}")
    for _ in range(count):
        await fix.expect("150=4")
    await fix.ask("35=AF|584=n|585=1|55=@", "150=I|911=0|912=Y")
    await fix.ask("35=q|11=@r|530=1|55=NOPE", "35=r|531=0|532=1")
    await fix.ask("35=q|11=@s|530=3", "35=r|531=0|532=0")


async def stop_that_cancels_another(fix, trade, admin):
    await fix.ask(f"35=D|11=@a|{BUY}|38=1|44=90", "150=0")
    await fix.ask("35=D|11=@b|55=@|54=1|38=1|40=3|99=101|20002=@a", "150=0")
    await trade("sell", 2, 101)
    await fix.ask(f"35=D|11=@c|{BUY}|38=1|44=101", "150=0")
    await fix.expect("150=F|11=@c")
    await fix.expect("11=@b|" + ("150=D|58=TRIGGERED" if fix.version == FIX44 else "150=L"))
    rest = [await fix.expect("35=8"), await fix.expect("35=8")]
    assert {report[11][-1]: report[39] for report in rest} == {"a": "4", "b": "2"}


async def take_profit_orders(fix, trade, admin):
    await fix.ask("35=D|11=@a|55=@|54=1|38=1|40=J|99=95|44=94|20004=M", "150=0|40=J|99=95")
    await fix.ask("35=G|11=@b|41=@a|55=@|54=1|38=1|40=J|99=96|44=94|20004=M", "150=5|99=96|44=94")
    await fix.ask("35=D|11=@c|55=@|54=1|38=1|40=J|99=95|20004=I", "150=8|103=11")
    await admin.set_marks([Mark(symbol=fix.symbol, mark_price="96")], 10**10)
    await fix.expect("11=@b|" + ("150=D|58=TRIGGERED" if fix.version == FIX44 else "150=L"))
    if fix.version != FIX44:
        trigger = "55=@|54=1|38=1|40=1|1100=4|1101=1|1107=2"
        await fix.ask(f"35=D|11=@d|{trigger}|1102=90|1109=D", "150=0|40=J|99=90")
        await fix.ask(f"35=D|11=@e|{trigger}|1102=110|1109=U", "150=0|40=3|99=110")
        await fix.ask(f"35=D|11=@f|{trigger}|1102=110", "150=8")


async def limit_bands(fix, trade, admin):
    await admin.set_matching_rules(fix.symbol, MatchingRules(limit_band_bp=500))
    await fix.ask("35=e|324=s|55=@|263=0", "35=f|332=105|333=95")


async def trade_capture(fix, trade, admin):
    await trade("sell", 5, 100)
    await fix.ask(f"35=D|11=@a|{BUY}|38=5|44=100", "150=0")
    fill = await fix.expect("150=F")
    await fix.ask("35=AD|568=t|569=1|55=@", "35=AQ|749=0|750=0")
    await fix.expect(f"35=AE|571={fill[17]}|487=0|32=5|31=100|54=1|11=@a|912=Y")
    await fix.expect("35=AQ|750=1|748=1")
    await fix.ask("35=AD|568=old|569=1|580=1|75=20200101", "35=AQ|750=0")
    await fix.expect("35=AQ|750=1|748=0")
    await fix.ask("35=AD|568=live|569=1|263=1|55=@", "35=AQ|750=0")
    await fix.expect("35=AE|570=Y")
    await admin.bust_trade(int(fill[527]), "error")
    both = [await fix.expect("150=H"), await fix.expect("150=H")]
    assert {report.get(572) for report in both} == {None, fill[17]}
    await fix.ask("35=AD|568=live|569=1|263=2", "35=AQ|750=1")
    await fix.ask("35=AD|568=bad|569=1|55=NOPE", "35=AQ|749=1|750=2")


async def market_data(fix, trade, admin):
    for level in (("buy", 1, 99), ("buy", 2, 98), ("sell", 3, 101)):
        await trade(*level)
    book, trades = "267=2|269=0|269=1|146=1|55=@", "264=0|267=1|269=2|146=1|55=@"
    await fix.ask(f"35=V|262=a|263=0|264=0|{book}", "35=W|269=0,0,1|270=99,98,101|271=1,2,3")
    await fix.ask(f"35=V|262=b|263=1|264=1|265=1|{book}", "35=W|262=b|270=99,101")
    await fix.ask(f"35=V|262=b|263=1|264=1|{book}", "35=Y|281=1")
    await trade("buy", 4, 99)
    await fix.expect("35=X|279=1|55=@|270=99|271=5|346=2")
    await trade("buy", 6, 100)
    await fix.expect("35=X|279=2,0|270=99,100|271=0,6")
    fix.send(f"35=V|262=b|263=2|264=1|{book}")
    await fix.ask(f"35=V|262=c|263=1|{trades}", "35=W|268=0")
    fix.send(f"35=D|11=@a|{BUY}|38=2|44=101")
    kinds = {(message := await fix.expect("49=LOCKSTEP"))[35]: message for _ in range(3)}
    assert [kinds["X"][tag] for tag in (269, 270, 271)] == ["2", "101", "2"]
    fix.send(f"35=V|262=c|263=2|{trades}")
    await fix.ask(f"35=V|262=d|263=0|{trades}", "35=W|269=2|270=101")
    await fix.ask(f"35=V|262=e|263=0|{trades}X", "35=Y|281=0")


async def reference_data(fix, trade, admin):
    await fix.ask("35=x|320=a|559=0|55=@", "35=y|560=0|55=@|167=CS|15=USD|561=0.01")
    listed = await fix.ask("35=x|320=b|559=4", "35=y|893=Y")
    assert listed.every(55) == [each.symbol for each in await admin.list_instruments()]
    await fix.ask("35=x|320=c|559=0|55=NOPE", "35=y|560=2")
    await fix.ask("35=g|335=d|263=0", "35=h|335=d|340=2")
    await fix.ask("35=e|324=e|55=@|263=1", "35=f|326=17|325=N")
    await admin.halt("news", symbol=fix.symbol)
    await fix.expect("35=f|324=e|326=2|325=Y")
    fix.send("35=e|324=e|55=@|263=2")
    await fix.ask("35=e|324=f|55=NOPE|263=0", "35=j|380=2")


async def mass_quotes(fix, trade, admin):
    async def acknowledged(request, reports):
        fix.send(request)
        answers = [await fix.expect("49=LOCKSTEP") for _ in range(reports + 1)]
        (ack,) = [answer for answer in answers if answer[35] == "b"]
        book = await admin.order_book(fix.symbol)
        return ack[297], ack.get(299), [level.price // 10**9 for level in (*book.bids, *book.asks)]

    quote = "35=i|117=q|296=1|302=s|304=1|295=1|299=e|55=@"
    assert await acknowledged(f"{quote}|132=99|133=101|134=5|135=5", 2) == ("0", None, [99, 101])
    await trade("sell", 1, 99)
    assert (await fix.expect("150=F|32=1|31=99"))[11].startswith("q.")
    assert await acknowledged(f"{quote}|132=98|134=5|135=0", 3) == ("0", None, [98])
    assert await acknowledged("35=Z|117=z|298=1|295=1|55=@", 1) == ("1", None, [])
    assert await acknowledged(f"{quote}|132=97|133=101.001|134=5|135=5", 1) == ("0", "e", [97])
    assert await acknowledged(f"{quote}X|132=96|134=5", 0) == ("5", None, [97])
    assert await acknowledged("35=Z|117=z|298=4", 1) == ("4", None, [])


async def cash_amount_fee_and_marks(fix, trade, admin):
    await admin.set_fee_schedule(FeeSchedule(symbol=fix.symbol, taker_ppm=1000))
    await trade("sell", 5, 100)
    await fix.ask("35=D|11=@a|55=@|54=1|40=1|152=250|528=A", "150=0|528=A")
    await fix.expect("150=F|39=2|32=2.5|12=0.25|13=3|479=USD")
    await fix.ask("35=D|11=@b|55=@|54=5|40=2|38=9|44=110", "150=0|54=5")
    await fix.ask("35=D|11=@c|55=@|54=6|40=2|38=9|44=110", "150=0|54=6")


async def bracket(fix, trade, admin):
    await fix.ask(f"35=D|11=@a|{BUY}|38=5|44=100", "150=0")
    await fix.ask("35=D|11=@b|55=@|54=2|40=2|38=5|44=110|20003=@a", "150=0|39=9")
    await trade("sell", 2, 100)
    await fix.expect("150=F|11=@a")
    await fix.expect("150=D|11=@b|39=0|151=2")


async def scaled_prices(fix, trade, admin):
    fix.symbol += "T"
    tick = "0.000000000001"
    await list_instrument(admin, fix.symbol, price_decimals=12, tick_size=tick, reference_price=0)
    await fix.ask(f"35=D|11=@a|{BUY}|38=5|44={tick}", f"150=0|44={tick}")
    await fix.ask(f"35=G|11=@b|41=@a|{BUY}|38=5|44=0.000000000002", "150=5|44=0.000000000002")
    fix.symbol += "N"
    await list_instrument(admin, fix.symbol, "future", min_price="-1000")
    await fix.ask(f"35=D|11=@a|{BUY}|38=5|44=-37.63", "150=0|44=-37.63")
    await fix.ask(f"35=G|11=@b|41=@a|{BUY}|38=5|44=0", "150=5|44=0")
    await trade("sell", 5, -1)
    await fix.expect("150=F|31=0|6=0")


async def list_options(admin, underlying):
    """Calls at 95 that expire on 19 and 26 March 2100, and a put. Returns the first."""
    for name, day, right in (("C1", 19, "call"), ("C2", 26, "call"), ("P1", 19, "put")):
        await list_instrument(
            admin,
            f"{underlying}-{name}",
            "option",
            underlying=underlying,
            option_type=right,
            style="american",
            strike_price="95",
            expiry_time=datetime(2100, 3, day, 21, tzinfo=UTC),
            qty_decimals=0,
            contract_multiplier=100,
            reference_price="5",
        )
    return f"{underlying}-C1"


async def instrument_block(fix, trade, admin):
    """What names another instrument never buys the share."""
    await trade("sell", 15, 100)
    day = "205=19" if fix.version == FIX42 else "541=21000319"
    call, buy = "55=@|167=OPT|200=210003|201=1|202=95", "54=1|38=5|40=2|44=100"
    for number, block in enumerate((call, "55=@|65=PR", "55=@|167=PS", "55=@|200=210003")):
        await fix.ask(f"35=D|11=@r{number}|{block}|{buy}", "150=8|103=1|55=@")
    await list_options(admin, fix.symbol)
    isin = next(filter(is_isin, (f"US{fix.symbol:0>9}{digit}" for digit in range(10))))
    await list_instrument(admin, f"{fix.symbol}.PR", isin=isin)
    assert "fits" in (await fix.ask(f"35=D|11=@r4|{call}|{buy}", "150=8|103=1"))[58]
    await fix.ask(f"35=D|11=@r5|55=@|48={isin}|22=4|{buy}", "150=8|103=1")
    await fix.ask(f"35=D|11=@a|{call}|{day}|{buy}", f"150=0|{call}|{day}|48=@-C1|22=8")
    named = "55=@.PR|65=" if fix.version == FIXT11 else "55=@|65=PR"
    await fix.ask(f"35=D|11=@b|55=@|65=PR|167=PS|{buy}", f"150=0|{named}|48={isin}")
    await fix.ask(f"35=D|11=@c|55=[N/A]|48={isin}|22=4|{buy}", "150=0|55=@.PR")
    await fix.ask(f"35=G|11=@d|41=@a|{call}|54=1|38=6|40=2|44=4", f"150=5|{call}|38=6")
    await fix.ask("35=F|11=@e|41=@d|55=@|167=OPT|200=210003|201=0|202=95|54=1", "35=9|39=0")
    await fix.ask("35=F|11=@f|41=@b|55=@|54=1", "35=9|39=0")
    await fix.ask("35=F|11=@h|41=@b|55=@.PR|65=WI|54=1", "35=9|39=0")
    await fix.ask(f"35=F|11=@g|41=@d|{call}|54=1", f"150=4|{call}")
    await fix.ask(f"35=c|320=a|321=0|{call}|{day}", f"35=d|323=1|55=@-C1|202=95|231=100|{day}")
    await fix.ask("35=c|320=b|321=0|55=NOPE", "35=d|323=6")
    put, share = [await admin.get_instrument(fix.symbol + end) for end in ("-P1", ".PR")]
    await admin.put_record(DELIVERABLES, str(put.instrument_id), b"%d 2500" % share.instrument_id)
    fix.send("35=c|320=c|321=3|55=@|167=OPT")
    for name in ("C1", "C2", "P1"):
        definition = await fix.expect(f"35=d|320=c|55=@-{name}")
    assert definition[58].endswith(f"also delivers 25 {share.symbol}")
    fix.send(f"35=i|117=q|296=1|302=s|311=@|304=1|295=1|299=e|{call}|{day}|132=3|134=1")
    assert {(await fix.expect("49=LOCKSTEP"))[35] for _ in range(2)} == {"8", "b"}
    await fix.ask("35=V|262=a|263=0|264=0|267=1|269=0|146=1|55=@|65=PR", "35=W|55=@.PR|271=10")
    assert [level.qty for level in (await admin.order_book(f"{fix.symbol}-C1")).bids] == [1]
    assert [level.qty for level in (await admin.order_book(fix.symbol)).asks] == [1500]
    fix.send(f"35=Z|117=z|298=1|295=1|{call}|{day}")
    assert {(await fix.expect("49=LOCKSTEP"))[35] for _ in range(2)} == {"8", "b"}


async def statistics_and_orders(fix, trade, admin):
    """Needs the marketdata service."""

    async def has_volume(volume):
        rows = await admin.statistics()
        return any((x.symbol, x.day.volume) == (fix.symbol, volume) for x in rows)

    async def sell(qty, update, fills=1):
        fix.send(f"35=D|11=@s{qty}|55=@|54=2|40=1|38={qty}")
        answers = [await fix.expect("49=LOCKSTEP") for _ in range(fills + 2)]
        (found,) = (answer for answer in answers if answer[35] == "X")
        assert all(f"\x01{field}\x01" in found.raw for field in update.split("|"))

    for order in (("buy", 1, 99), ("buy", 2, 99), ("sell", 3, 101)):
        await trade(*order)
    await fix.ask(f"35=D|11=@a|{BUY}|38=1|44=101", "39=0")
    await fix.expect("39=2")
    await eventually(lambda: has_volume("100"))
    kinds = "267=3|269=4|269=7|269=9" if fix.version == FIX42 else "267=3|269=4|269=7|269=B"
    await fix.ask(f"35=V|262=s|263=0|264=1|{kinds}|146=1|55=@", "35=W|268=3")
    orders = "264=0|265=1|266=N|267=1|269=0|146=1|55=@"
    await fix.ask(f"35=V|262=a|263=0|{orders}", "35=W|270=99,99|271=1,2")
    first = (await fix.ask(f"35=V|262=b|263=1|{orders}", "35=W|271=1,2")).every(37)[0]
    await sell(1, f"279=2|278={first}|37={first}|271=0")
    fix.send(f"35=V|262=b|263=2|{orders}")
    low = "264=1|265=1|267=1|269=8|146=1|55=@"
    await fix.ask(f"35=V|262=c|263=1|{low}", "35=W|269=8|270=99")
    await trade("buy", 3, "98.5")
    await sell(5, "279=1|269=8|270=98.5", fills=2)
    fix.send(f"35=V|262=c|263=2|{low}")


async def fix42_executions(fix, trade, admin):
    """The rows of FIX 4.2's order state matrices D6, D34 and D35."""
    order = f"{BUY}|21=1|47=I|109=CLIENT7|76=BRKR"
    await fix.ask(f"35=D|11=@a|{order}|38=9|44=100", "20=0|150=0|39=0|47=A|109=CLIENT7|76=BRKR")
    await fix.ask(f"35=G|11=@b|41=@a|{order}|38=10|44=100", "20=0|150=5|39=5|32=0|41=@a")
    await trade("sell", 1, 100)
    first = await fix.expect("20=0|150=1|39=1|32=1|31=100|14=1|151=9|527=|851=")
    await trade("sell", 9, 100)
    second = await fix.expect("20=0|150=2|39=2|32=9|14=10|151=0")
    await admin.correct_trade(int(second[17][1:-1]), "wrong price", price="90")
    await fix.expect(f"20=2|150=2|39=2|19={second[17]}|32=9|31=90|6=91")
    await admin.bust_trade(int(first[17][1:-1]), "error")
    await fix.expect(f"20=1|150=1|39=4|19={first[17]}|32=0|31=0|14=9")
    await fix.ask("35=H|11=@b|55=@|54=1", "20=3|150=4|39=4|17=0|14=9")
    await fix.ask("35=D|11=@c|21=1|55=@|54=1|38=1|40=B|44=99", "150=0|40=B|59=0")
    await fix.ask("35=D|11=@d|21=1|55=@|54=1|38=1|40=5", "150=0|40=5|59=0")
    await fix.ask("35=F|11=@e|41=@d|55=@|54=1", "20=0|150=4|39=4")
    await fix.ask("35=G|11=@f|41=@c|21=1|55=@|54=1|38=1|40=1", "35=9|102=2|434=2")
    await fix.ask(f"35=D|11=@g|21=1|{BUY}|38=1|44=99|47=C", "150=8|103=0")
    await fix.ask("35=i|117=q|296=1|302=s|311=@|304=1|295=1|299=e|55=@|132=1.001|134=5", "297=5")
    await fix.ask("35=e|324=s|55=@|263=0", "35=f|326=17")
    await fix.ask("35=g|335=t|263=0", "35=h|340=2")


async def parent_orders(fix, trade, admin):
    """Needs the algos service."""
    await fix.ask(f"35=D|11=@x|{BUY}|38=8|44=99|847=1000", "150=8|39=8")
    await trade("sell", 50, 99)
    order = f"{BUY}|44=99|847=1000|848=duration=2h interval=1h"
    await fix.ask(f"35=D|11=@a|{order}|38=8", "150=0|39=0|151=8")
    await fix.expect("150=F|39=1|11=@a|32=4|31=99|151=4")
    await fix.ask(f"35=D|11=@a|{order}|38=8", "150=8|103=6")
    await fix.ask(f"35=G|11=@b|41=@a|{order}|38=3", "35=9|434=2|39=1")
    await fix.ask(f"35=G|11=@c|41=@a|{order}|38=6|18=S", "150=5|39=9|38=6|41=@a")
    await fix.ask("35=H|11=@c|55=@|54=1", "150=I|39=9|14=4")
    await fix.ask(f"35=G|11=@d|41=@c|{order}|38=6", "150=5|39=1|14=4")
    await fix.ask("35=F|11=@e|41=@d|55=@|54=1", "150=4|39=4|151=0|14=4")


DIALOGUES = [
    *(life_of_an_order, replace_down_to_the_executed_quantity, correction_and_bust, self_trade),
    *(refusals, duplicates, order_types_and_mass_requests, stop_that_cancels_another),
    *(trade_capture, market_data, reference_data, instrument_block),
    *(
        mass_quotes,
        cash_amount_fee_and_marks,
        bracket,
        scaled_prices,
        take_profit_orders,
        limit_bands,
    ),
]
