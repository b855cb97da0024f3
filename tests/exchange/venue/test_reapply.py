"""A venue file that is applied again undoes nothing that the market has done."""

from __future__ import annotations

import pytest

from exchange.errors import OperatorFault
from exchange.venue.apply import plan, send
from exchange.venue.document import read_instruments, read_venue
from tests.exchange.services.audit.rig import exctl
from tests.service_rig import venue

STOCK = """
[[instruments]]
symbol = "NEW"
tick_size = 0.01
reference_price = 3000
average_daily_volume = 100
"""
OPTION = """
[[instruments]]
symbol = "CALL"
asset_class = "option"
status = "active"
tick_size = 0.01
contract_multiplier = 100
expiry_time = 2099-01-16T21:00:00Z
option = {underlying = "ABC", option_type = "call", style = "american", strike_price = 90}
"""


@pytest.fixture
async def v(tmp_path, request):
    async with venue(tmp_path, **getattr(request, "param", {})) as v:
        yield v


async def apply(v, text, read=read_venue, name="venue"):
    (v.path / name).write_text(text)
    changes = await plan(v.admin, read(v.path / name))
    await send(changes)
    v.warnings = " ".join(changes.warnings)
    return [one.after for one in changes.items]


async def close_at(v, symbol, price):
    await v.client("alice").submit_order(symbol, "buy", 1, price)
    await v.client("bob").submit_order(symbol, "sell", 1, price)
    await v.admin.close_session()


async def test_a_close_and_a_split_stay_until_the_key_is_edited(v):
    await apply(v, STOCK)
    await v.admin.open_session("NEW")
    await close_at(v, "NEW", "3140")
    writes = v.node.core.directory.records.changes  # the log also grows by the node's own entries
    assert await apply(v, STOCK) == await apply(v, STOCK.replace("3000", '"3000.00"')) == []
    assert (v.warnings, v.node.core.directory.records.changes) == ("", writes)
    assert (await v.admin.get_instrument("NEW")).reference_price == 3140 * 10**9
    await v.admin.split_instrument("NEW", 2, 1, "split")
    assert await apply(v, STOCK + "static_band_bp = 900") == [{"static_band_bp": 900}]
    assert await apply(v, STOCK.replace("3000", "1600")) == [{"reference_price": 1600}]


async def test_a_price_that_no_file_has_listed_stays_with_a_warning(v):
    entry = '[[instruments]]\nsymbol = "{}"\nreference_price = {}\n'
    text = entry.format("ABC", 100) + entry.format("XYZ", 9)
    await close_at(v, "ABC", "104")
    assert await apply(v, text) == [{"reference_price": 9}]
    assert "ABC (reference_price)" in v.warnings
    assert await apply(v, text) == []
    sheet = "symbol,reference price\nABC,100\n"
    assert await apply(v, sheet, read_instruments) == [{"reference_price": 100}]


async def test_an_adjusted_or_retired_option_stays_so(v):
    await apply(v, OPTION)
    listed = await v.admin.get_instrument("CALL")
    listed.option.strike_price, listed.contract_multiplier = 60 * 10**9, 150
    await v.admin.update_instrument(listed, ["option", "contract_multiplier"])
    assert await apply(v, OPTION) == []
    await v.admin.delete_record("venue.listing", "CALL")  # as release 0.3.0 left it
    assert await apply(v, OPTION) == []
    await exctl(v, "instrument", "update", "CALL", "--status", "retired", "--yes")
    assert await apply(v, await exctl(v, "export")) == []
    assert await apply(v, OPTION) == []


async def test_a_renamed_symbol_is_not_listed_again(v):
    await apply(v, STOCK)
    await v.admin.rename_instrument("NEW", "NEWER")
    with pytest.raises(OperatorFault, match="NEW has been renamed"):
        await apply(v, STOCK)
    assert await apply(v, STOCK.replace("NEW", "NEWER")) == []


@pytest.mark.parametrize("v", [{"edition": None}], ids=["no edition"], indirect=True)
async def test_an_edition_is_shown_confirmed_and_exported_with_its_overrides(v):
    (file := v.path / "venue.toml").write_text("edition = 0.4\ncash_accounts = false")
    shown = await exctl(v, "apply", "-f", file, "--dry-run")
    assert "~ edition none -> 0.4\n    price_protection false -> true" in shown
    assert not (await v.admin.get_edition()).is_named
    assert await exctl(v, "apply", "-f", file) == shown
    assert not await v.admin.requires_cash_accounts()
    exported = await exctl(v, "export")
    assert {'edition = "0.4"', "cash_accounts = false"} <= set(exported.splitlines())
    assert await apply(v, exported) == await apply(v, file.read_text()) == []
    assert "hold_on_hit true -> false" in await exctl(v, "edition", "set", "0.3", code=6)
    with pytest.raises(
        OperatorFault, match=r"'0\.9' is not a known edition; choose 0\.2, 0\.3, 0\.4"
    ):
        await apply(v, f'edition = "0.9"\n{STOCK}')
    assert (await v.admin.get_edition()).edition == "0.4"


async def test_exports_and_other_files_set_no_price_back(v):
    await apply(v, STOCK)
    await v.admin.open_session("NEW")
    await close_at(v, "NEW", "3140")
    before_split = await exctl(v, "export")
    await v.admin.split_instrument("NEW", 2, 1, "split")
    for text in (await exctl(v, "export"), STOCK, before_split):
        assert await apply(v, text) == []
    assert await apply(v, STOCK.replace("3000", "1570"), name="copy") == await apply(v, STOCK) == []
    edited = before_split.replace("reference_price = 3140", "reference_price = 1500")
    assert await apply(v, edited.replace("format = 1", 'format = "1"')) == [
        {"reference_price": 1500}
    ]
    assert (
        await apply(v, STOCK.replace("= 100", "= 200"), name="more") == await apply(v, STOCK) == []
    )
    for price in (1600, 1500):
        assert await apply(v, edited.replace("= 1500", f"= {price}")) == [
            {"reference_price": price}
        ]
    await v.admin.split_instrument("NEW", 2, 1, "split")
    assert await apply(v, STOCK) == await apply(v, edited) == []


async def test_an_export_hides_no_earlier_file_and_can_take_back_an_edit(v):
    await close_at(v, "ABC", "104")
    exported = await exctl(v, "export")
    assert await apply(v, exported) == []
    await apply(v, exported.replace('symbol = "ABC"', 'symbol = "ABC"\naverage_daily_volume = 5'))
    assert await apply(v, 'instruments = [{symbol = "ABC", reference_price = 100}]') == []
    edited = exported.replace("reference_price = 25", "reference_price = 30")
    assert await apply(v, edited) == [{"reference_price": 30}]
    assert await apply(v, exported) == [{"reference_price": 25}]


async def test_an_account_stays_reduce_only_unless_the_file_says_otherwise(v):
    account = '[[accounts]]\nmember = "alice"\n'
    for key, expected in (("reduce_only = true", True), ("", True), ("reduce_only = false", False)):
        await apply(v, account + key)
        assert (await v.admin.list_accounts("alice"))[0].reduce_only == expected
