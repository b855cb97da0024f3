"""A venue whose clock the test sets. January 2040 starts on a Sunday; the 16th is a US holiday."""

from __future__ import annotations

import json
import time
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from functools import cache

import pytest

from exchange.client import ClientError, instrument
from exchange.client.clearing_calls import Clearing
from exchange.config.node_config import ChaosConfig
from exchange.files.text import replace_text
from exchange.model.market.fences import EXPIRY_DELAY
from exchange.model.store.namespaces import CLEARING_DUE
from exchange.model.versions.rules_version import RULES_12
from tests.exchange.services.clearing.ledger_checks import check_ledger
from tests.exchange.services.clearing.saving_checks import check_each_save
from tests.service_rig import venue
from tests.shard_rig import ShardedVenue
from tests.waiting import eventually


def january(day, hour=15):
    return datetime(2040, 1, day, hour, tzinfo=UTC)


def set_clock(path, moment):
    replace_text(path / "clock", str(int(moment.timestamp()) * 10**9 - time.time_ns()))


def lines(rows, names):
    return [" ".join(str(getattr(row, name)) for name in names.split()) for row in rows]


class Desk(Clearing):
    def __init__(self, path, admin, client):
        super().__init__(admin)
        self.path, self.admin, self.client = path, admin, cache(client)

    def of(self, member):
        return Clearing(self.client(member))

    async def idle(self):
        async def is_idle():
            status = await self.call("GetClearingStatus")
            assert not status.refused_commands, status.refused_commands
            return not status.queued_commands

        await eventually(is_idle)

    async def do(self, rpc, **fields):
        response = await self.call(rpc, **fields)
        await self.idle()
        return response.summary

    async def refused(self, match, rpc, **fields):
        with pytest.raises(ClientError, match=match):
            await self.call(rpc, **fields)

    async def configure(self, **rules):
        await self.do("SetClearingRules", rules_json=json.dumps(rules))

    async def whole_round(self):
        """Unlike `idle`, this also waits for the records that clearing writes for the engine."""
        await self.configure()

    async def announce(self, symbol, kind, ex, **terms):
        action = {"symbol": symbol, "kind": kind, "ex_date": f"2040-01-{ex:02}", **terms}
        return await self.do("AnnounceCorporateAction", action=action)

    async def go(self, day):
        set_clock(self.path, january(day) if isinstance(day, int) else day)
        await self.admin.put_record("test", "clock", b"")
        await self.idle()

    async def add(self, symbol, kind, price, **terms):
        terms = {"currency": "USD", "mic": "XLOC", "tick_size": "0.01", **terms}
        await self.admin.create_instrument(instrument(symbol, kind, reference_price=price, **terms))
        await self.admin.open_session(symbol)

    async def option(self, symbol, strike, kind="call", **terms):
        usual = {
            "underlying": "ABC",
            "style": "american",
            "expiry_time": january(19, 21),
            "contract_multiplier": 100,
        }
        await self.add(
            symbol, "option", "3", strike_price=strike, option_type=kind, **usual | terms
        )

    async def bond(self, maturity):
        await self.add(
            "BND",
            "bond",
            "99",
            face_value=1000,
            coupon="6",
            coupons_per_year=2,
            day_count="thirty_360",
            issue_time=maturity.replace(year=2038),
            expiry_time=maturity,
            isin="US0378331005",
        )

    async def cash(self, member, amount, currency="USD"):
        await self.admin.adjust_cash(member, member, currency, amount, reason="wire")

    async def shares(self, member, symbol, qty, price="90"):
        await self.admin.adjust_position(
            member, member, symbol, qty, price=price, reason="delivery"
        )

    async def trade(self, text, account=""):
        """BUYER SELLER QTY SYMBOL PRICE, at any price: it turns price protection off."""
        buyer, seller, qty, symbol, price = text.split()
        if (await self.admin.valuations([symbol]))[0].protection_bp:
            await self.admin.set_price_protection(symbol, 0)
        await self.client(seller).submit_order(symbol, "sell", qty, price)
        await self.client(buyer).submit_order(symbol, "buy", qty, price, account=account)

    async def obligations(self, names="member symbol net_qty net_amount", **filters):
        return lines(await self.rows("ListObligations", **filters), names)

    async def balances(self, member, column="total", **filters):
        rows = await self.rows("ListSettledBalances", member=member, **filters)
        return {row.asset: value for row in rows if (value := getattr(row, column)) != "0"}

    async def entries(self, kind, names="account amount"):
        return lines((e for e in await self.rows("ListClearingEntries") if e.kind == kind), names)

    async def lots(self, member, names="asset qty cost", **filters):
        return lines(await self.rows("ListTaxLots", member=member, **filters), names)

    async def reconcile(self):
        await self.idle()
        assert not (await self.call("VerifyClearing")).breaks
        await check_ledger(self.admin)


def _engines_know_of_clearing(rig):
    """An engine puts up no fence before clearing's first record, and tests stop clearing early."""
    shards = rig.shards.values() if isinstance(rig, ShardedVenue) else [rig]
    return all(
        directory.rules_version < RULES_12 or directory.records.version(CLEARING_DUE, EXPIRY_DELAY)
        for directory in (shard.node.core.directory for shard in shards)
    )


@asynccontextmanager
async def open_desk(path, *services, start=venue, **options):
    """Starts on Monday the 9th. The books must agree with the engine at the end."""
    set_clock(path, january(9))
    node = {"chaos": ChaosConfig(clock_offset_file=str(path / "clock"))}
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("exchange.services.clearing.bookkeeper.LINGER_MS", 0)
        patch.setattr("exchange.services.clearing.bookkeeper.MERGED_LINGER_MS", 0)
        check_each_save(patch)
        async with start(path, "clearing", *services, node=node, **options) as rig:
            desk = Desk(path, rig.admin, rig.client)
            desk.venue = rig
            await eventually(lambda: _engines_know_of_clearing(rig))
            yield desk
            await desk.reconcile()


def confirmation(number, qty, amount, reference="C1", symbol="ABC"):
    """A sese.025; `qty` and `amount` are signed from the member's side."""
    return f"""<?xml version="1.0"?>
<Document xmlns="urn:iso:std:iso:20022:tech:xsd:sese.025.001.11"><SctiesSttlmTxConf>
<TxIdDtls><AcctOwnrTxId>{number}</AcctOwnrTxId><AcctSvcrTxId>{reference}</AcctSvcrTxId>
<SctiesMvmntTp>{"DELI" if qty < 0 else "RECE"}</SctiesMvmntTp><Pmt>APMT</Pmt></TxIdDtls>
<TradDtls><FctvSttlmDt><Dt><Dt>2040-01-11</Dt></Dt></FctvSttlmDt></TradDtls>
<FinInstrmId><OthrId><Id>{symbol}</Id><Tp><Cd>TIKR</Cd></Tp></OthrId></FinInstrmId>
<QtyAndAcctDtls><SttldQty><Qty><Unit>{abs(qty)}</Unit></Qty></SttldQty></QtyAndAcctDtls>
<SttlmParams><SctiesTxTp><Cd>NETT</Cd></SctiesTxTp></SttlmParams>
<SttldAmt><Amt Ccy="USD">{abs(amount)}</Amt>
<CdtDbtInd>{"DBIT" if amount < 0 else "CRDT"}</CdtDbtInd></SttldAmt>
</SctiesSttlmTxConf></Document>""".encode()


def status_advice(number):
    return f"""<Document xmlns="urn:iso:std:iso:20022:tech:xsd:sese.024.001.12">
<SctiesSttlmTxStsAdvc><TxId><AcctOwnrTxId>{number}</AcctOwnrTxId></TxId>
<SttlmSts><Flng><Rsn><Cd><Cd>LACK</Cd></Cd></Rsn></Flng></SttlmSts>
</SctiesSttlmTxStsAdvc></Document>""".encode()
