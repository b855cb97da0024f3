"""Settings per counterparty, FIX 4.2, and recovery that neither loses nor repeats an execution."""

from __future__ import annotations

import re
import time
from datetime import datetime
from zoneinfo import ZoneInfo

import msgspec
import pytest

from exchange.api.v1.fix_service_pb2 import ResetFixSessionRequest
from exchange.model.enums import OrderFlag
from exchange.protocols.fix.codec import FIX42, timestamp
from exchange.services.fix.config import Config
from tests.exchange.services.fix.dialogues import (
    BUY,
    fix42_executions,
    instrument_block,
    list_instrument,
    list_options,
    play,
    statistics_and_orders,
)
from tests.exchange.services.fix.rig import Trader
from tests.service_rig import venue
from tests.session_rig import extended_hours, firm_call

ORDER = f"35=D|{BUY}|38=10|44=100|11="
BROKERS = "78=1|79=fund|80=10", "120=EUR"
"""What a broker agrees with its own client, and passes on."""
ZONE = "Pacific/Kiritimati"
SESSIONS = {
    "LENIENT": {"unknown_tags": "ignore", "time_precision": "s"},
    "HUB": {
        "routing_ids": True,
        "fill_details": True,
        "time_precision": "ns",
        "echo_tags": [77, 1028, 5001],
    },
    "STRICT": {"strict_fields": True, "full_replace": True, "ignore_tags": [64]},
    "LAX": {"strict_fields": False, "full_replace": False, "routing_ids": False},
    "LAXCOPY": {"routing_ids": False},
    "TIMED": {"check_transact_time": True, "order_age_max_s": 100},
    "GUARDED": {"guard_resets": True},
    "TOLD": {"explain_refusals": True},
    "RISK": {"staff": True},
}


@pytest.fixture
async def v(tmp_path):
    sessions = {name: {"member": "alice", **own} for name, own in SESSIONS.items()}
    config = {"fix": {"sessions": sessions, "zones": {"XLOC": ZONE}}}
    async with venue(tmp_path, "fix", secure=True, config=config) as running:
        yield running


async def trader(v, name, *extra, **options):
    fix = Trader(v.endpoints["fix"], await v.api_key("alice"), name, **options)
    return await fix.logon(*extra)


async def test_fix42_logs_on_with_raw_data_and_has_its_own_execution_types(tmp_path):
    async with venue(tmp_path, "fix", "marketdata") as v:
        secret = ":".join(await v.api_key("alice"))
        fix = Trader(v.endpoints["fix"], (), version=FIX42)
        await fix.logon((95, len(secret)), (96, secret))
        copy = await trader(v, "COPY", (9406, "Y"))
        for dialogue in (fix42_executions, instrument_block, statistics_and_orders):
            await play(dialogue, fix, v)
        await copy.expect("150=0|528=A|448=BRKR,CLIENT7,ALICE|452=1,3,7|109=")


async def test_a_refused_logon_uses_no_sequence_number_of_a_running_session(v):
    for name, answer in (("ALICE", "connection (closed|lost)"), ("TOLD", "key|token")):
        fix = await trader(v, name)
        await fix.logout()
        fix.key, key = (fix.key[0], "outdated"), fix.key
        expected = fix.journal.next_in
        with pytest.raises(ConnectionRefusedError, match=answer):
            await fix.logon()
        assert fix.journal.next_in == expected
        fix.key = key
        await fix.logon()
        await fix.expect_nothing_more()


async def test_a_stale_request_is_not_carried_out(v):
    fix, alice = await trader(v, "ALICE"), v.client("alice")
    fix.send_again(ORDER + "queued", age_s=69)
    assert "69 s" in (await fix.expect("150=8|103=8|11=queued"))[58]
    old = timestamp(time.time() - 200)
    await fix.ask(f"35=D|97=Y|{BUY}|38=1|44=9|11=b|60={old}", "150=8|103=8")
    await fix.ask(f"{ORDER}live|60={old}", "150=0")
    fix.send_again(ORDER + "live", age_s=69)
    await fix.expect("150=I|39=0|11=live")
    fix.send_again(f"35=G|11=c|41=live|{BUY}|38=20|44=100", age_s=69)
    await fix.expect("35=9|39=0")
    fix.send_again("35=F|11=d|41=live", age_s=69)
    await fix.expect("150=4|38=10")
    fix.send_again(ORDER + "fresh", age_s=0)
    await fix.expect("150=0")
    await (await trader(v, "TIMED")).ask(f"{ORDER}e|60={old}", "150=8|103=8")
    assert [x.cl_ord_id for x in await alice.list_orders(live_only=True)] == ["fresh"]


async def test_a_client_that_has_reset_alone_cannot_count_its_way_in(v):
    fix = await trader(v, "GUARDED")
    await fix.ask(ORDER + "a", "150=0")
    await fix.logout()
    fix.journal.reset()
    for answer in ("expecting 4 but received 1", *["connection (closed|lost)"] * 5):
        with pytest.raises(ConnectionRefusedError, match=answer):
            await fix.logon()
    await v.admin.call(ResetFixSessionRequest(comp_id="GUARDED", next_in=7, next_out=2))
    await fix.logon()
    await fix.expect_nothing_more()


async def test_unknown_tags_are_ignored_only_where_the_operator_says_so(v):
    with pytest.raises(ConnectionRefusedError):
        await trader(v, "ALICE", (9001, "x"))
    await (await trader(v, "ALICE")).ask(ORDER + "a|1028=N", "35=3|371=1028")
    fix = await trader(v, "LENIENT", (9001, "x"))
    ack = await fix.ask(ORDER + "a|1028=N", "150=0")
    assert [len(ack[52]), len(ack[60])] == [17, 17]
    await fix.ask(ORDER + "b|1089=5", "150=8|103=11")  # MatchIncrement is not just unknown
    await fix.ask("35=F|11=c|41=a|55=@|54=1|5001=x", "150=4")


async def test_reports_reverse_the_route_and_carry_echoes_and_market_details(v):
    fix, routed = await trader(v, "HUB"), "50=TRADER4|57=EQ|115=FUND1|116=PM"
    back = "57=TRADER4|50=EQ|128=FUND1|129=PM"
    copy = await trader(v, "COPY", (9406, "Y"), version=FIX42)
    await fix.ask(f"35=D|{routed}|{BUY}|38=10|44=100|11=a|77=O|5001=x", f"{back}|77=O|5001=x|75=")
    await copy.expect("150=0|115=HUB|57=|5001=")
    await fix.logout()
    await v.client("bob").submit_order("ABC", "sell", 1, "100")
    await fix.logon()
    fill = await fix.expect(f"150=F|{back}|5001=x|15=USD|30=XLOC")
    assert re.fullmatch(r"\d{8}-[\d:]{8}\.\d{9}", fill[60])
    traded = datetime.strptime(fill[60][:17] + "Z", "%Y%m%d-%H:%M:%S%z")
    assert fill[75] == f"{traded.astimezone(ZoneInfo(ZONE)):%Y%m%d}"
    await fix.ask(f"35=F|{routed}|11=b|41=nope", f"35=9|{back}")
    await fix.ask(f"35=D|{routed}|{BUY}|38=1.5|44=1|11=c|5001=y", f"150=8|{back}|5001=y")
    await fix.ask(f"35=D|{routed}|{BUY}|38=x|11=d", f"35=3|{back}")
    await fix.ask(ORDER + "e|59=6|432=21000319", "150=0|126=21000319-09:59:59.999")


async def test_header_ids_add_no_repeated_tag_for_an_engine_without_a_dictionary(v):
    order = f"35=D|50=JOE|115=FUND|{BUY}|38=1|44=99|11="
    copy = await trader(v, "LAXCOPY", (9406, "Y"))
    await (await trader(v, "LAX")).ask(order + "a", "150=0|453=")
    await copy.expect("150=0|453=1|448=LAX")
    await (await trader(v, "HUB")).ask(order + "a", "150=0|448=JOE,FUND|452=36,13")


async def test_fix42_echoes_a_tag_of_a_later_version(v):
    fix = await trader(v, "HUB", version=FIX42)
    await fix.ask(ORDER + "a|21=1|1028=N|77=O", "150=0|1028=N|77=O")
    await fix.ask(f"35=D|{BUY}|21=1|38=1.5|44=1|11=b|1028=Y", "150=8|1028=Y")


async def test_placeholders_and_fifth_letters_describe_an_order_that_release_2_took(v):
    fix = await trader(v, "STRICT")
    await fix.ask(ORDER + "a|231=0|192=0|218=0.0|236=0.00|640=0|228=1.00", "150=0")
    await fix.ask(ORDER + "b|231=100", "150=8|103=1")
    for symbol, kind, answer in (("AGNCP", "PS", 0), ("ABCDW", "WAR", 0), ("GOOGL", "PS", 8)):
        await list_instrument(v.admin, symbol)
        order = f"35=D|11={symbol}|55={symbol}|167={kind}|54=1|38=1|40=2|44=99"
        await fix.ask(order, f"150={answer}")


async def test_a_finished_option_order_keeps_its_strike_after_an_adjustment(v):
    fix, symbol = await trader(v, "ALICE"), await list_options(v.admin, "ABC")
    call, terms = "55=ABC|167=OPT|541=21000320|201=1|202=", "54=1|38=1|40=2|44=4"
    await fix.ask(f"35=D|11=old|{call}95|{terms}", "150=0")
    await fix.ask("35=F|11=c|41=old", "150=4|202=95")
    await v.admin.set_phase(symbol, "closed")
    listed = await v.admin.get_instrument(symbol)
    listed.option.strike_price //= 2
    await v.admin.update_instrument(listed, ["option"])
    await v.admin.open_session(symbol)
    await fix.ask(f"35=D|11=new|{call}47.5|{terms}", "150=0|202=47.5")
    await fix.ask(f"35=H|11=old|{call}95|54=1", "150=I|39=4|202=95")
    await fix.ask(f"35=H|11=new|{call}47.5|54=1", "150=I|39=0|202=47.5")


async def test_strict_fields_and_full_replaces(v):
    lax, strict = await trader(v, "LAX"), await trader(v, "STRICT")
    for number, field in enumerate(
        ("63=1", "336=NIGHT", "48=037833100|22=1", "207=XNYS", *BROKERS)
    ):
        await lax.ask(f"{ORDER}{number}|{field}", "150=0")
        answer = await strict.ask(f"{ORDER}{number}|{field}", "150=8")
        assert f"({field.partition('=')[0]})" in answer[58]
    for field in ("423=9", "192=0.10", "848=urgency=1", "1102=5", "111=2|1138=3"):
        await lax.ask(f"{ORDER}x|{field}", "150=8")
    await strict.ask(ORDER + "a|21=1|63=0|64=21000101|167=CS|207=XLOC|18=6|111=2|59=1", "150=0")
    replace = f"35=G|11=b|41=a|{BUY}|38=10|44=99"
    for kept, tag in (("111=2|59=1", 18), ("18=6|59=1", 111), ("18=6|111=2", 59)):
        assert f"({tag})" in (await strict.ask(f"{replace}|{kept}", "35=9|39=0"))[58]
    await strict.ask(f"{replace}|18=6|111=2|59=1", "150=5|44=99|18=6|111=2")
    await strict.ask("35=D|11=short|55=@|54=5|40=2|38=1|44=110", "150=0")
    await strict.ask("35=G|11=long|41=short|55=@|54=2|40=2|38=1|44=111", "35=9|39=0")
    await lax.ask(f"35=G|11=y|41=0|{BUY}|38=10|44=99|2964=100", "35=9|39=0")
    await lax.ask("35=i|117=q|537=0|296=1|302=s|295=1|299=e|55=@|132=9|134=1", "297=5")
    lax.send("35=i|117=q|296=1|302=s|367=21000101-00:00:00|295=1|299=e|55=@|132=9|134=1")
    answers = {(one := await lax.expect("49=LOCKSTEP"))[35]: one for _ in range(2)}
    assert answers["8"][126] == "21000101-00:00:00.000"


async def test_staff_get_a_members_drop_copy_and_nothing_else(v):
    key = tuple((await v.user_token("rita", "risk")).split(":"))
    address = v.endpoints["fix"]
    for name, own_key, extra, text in (
        ("ANY", key, (), "only a drop copy"),
        ("ANY", key, ((115, "nobody"), (9406, "Y")), "nobody"),
        ("HUB", key, ((115, "alice"), (9406, "Y")), "another member"),
        ("RISK", await v.api_key("alice"), (), "another member"),
    ):
        with pytest.raises(ConnectionRefusedError, match=text):
            await Trader(address, own_key, name).logon(*extra)
    listed = await Trader(address, key, "RISK").logon()
    named = await Trader(address, key, "BOBS").logon((115, "bob"), (9406, "Y"))
    await listed.logout()
    await (await trader(v, "ALICE")).ask(ORDER + "a", "150=0")
    await v.client("bob").submit_order("ABC", "sell", 1, "100", cl_ord_id="s")
    await listed.logon()
    for copy, name in ((listed, "a"), (named, "s")):
        await copy.expect(f"150=0|11={name}")
        await copy.expect(f"150=F|11={name}")
        await copy.ask("35=F|11=b|41=a", "35=j|380=6")


@pytest.mark.parametrize(
    ("settings", "text"),
    [
        ({"echo_tags": [44]}, r"Price \(44\)"),
        ({"echo_tags": [5001, 5001]}, "twice"),
        ({"sessions": {"A": {"member": "a", "ignore_tags": [38]}}}, "OrderQty"),
        ({"zones": {"XLON": "London"}}, "time zone"),
        ({"order_age_max_s": 301}, "300"),
    ],
)
def test_settings_that_cannot_work_are_refused(settings, text):
    with pytest.raises(msgspec.ValidationError, match=text):
        msgspec.convert(settings, Config)


async def test_an_order_opts_in_to_extended_hours_and_stays_in_a_firm_call(v):
    await extended_hours(v.admin)
    for name in ("STRICT", "LAX"):
        fix = await trader(v, name)
        assert 336 not in await fix.ask(ORDER + "waits|336=1", "150=0")
        await fix.ask(ORDER + "a|386=2|336=1|336=6", "150=0|336=6")
        replace = f"35=G|{BUY}|38=10"
        await fix.ask(f"{replace}|11=b|41=a|44=99", "150=5|336=6")
        await fix.ask(f"{replace}|11=c|41=b|44=98|336=6", "150=5|336=6")
        for change in ("11=d|41=c|336=1", "11=e|41=waits|336=6"):
            assert "(336)" in (await fix.ask(f"{replace}|44=97|{change}", "35=9|39=0"))[58]
        await v.client("bob").submit_order("ABC", "sell", 10, "98", flags=OrderFlag.EXTENDED_HOURS)
        await fix.expect("150=F|11=c|31=98|336=6")
    await firm_call(v.admin)
    await fix.ask("35=F|11=f|41=waits", "35=9|39=0|102=2")
