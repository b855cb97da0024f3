"""Pays from the hot wallet, and sweeps deposits into it.

A payout gets one nonce for good, which is on disk before anything is signed. The chain takes one
transaction per nonce, so no crash, replacement or reorganisation pays it twice.
"""

from __future__ import annotations

import logging
import sqlite3
import time
import uuid
from dataclasses import dataclass
from typing import Any

from eth_typing import ChecksumAddress, HexStr
from web3 import Web3
from web3.exceptions import ContractLogicError, Web3RPCError
from web3.types import TxParams

from .chain import Asset, Chain
from .settings import Fault, Settings
from .store import Store

PLAIN_GAS, GAS_MAX = 21_000, 300_000
UNMINED = "SELECT * FROM payouts WHERE block IS NULL AND failure IS NULL"
log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Bid:
    """The nonce of a transaction, and its fees in wei per gas."""

    nonce: int
    max_fee: int
    tip: int


class Sender:
    """Each address has one transaction under way at a time, so its balance says what it can pay."""

    def __init__(self, settings: Settings, chain: Chain, store: Store) -> None:
        self._settings, self._chain, self._store = settings, chain, store
        self._eth, self._hot = chain.eth, store.hot_wallet()
        tokens_first = sorted(chain.assets.values(), key=lambda x: x.contract is None)
        self._sweep_min = {x: x.units(settings.assets[x.name].sweep_min) for x in tokens_first}

    def next_nonce(self) -> int:
        """The hot wallet's. Raises Fault if the database may have forgotten a payout."""
        known = self._store.row("SELECT coalesce(max(nonce) + 1, 0) FROM payouts")[0]
        sent = self._eth.get_transaction_count(self._hot, "pending")
        if sent > max(known, self._settings.first_nonce):
            raise Fault(
                f"{self._hot} has sent {sent} transactions, and the database knows {known}. If you"
                " did not send the rest, its key may be stolen. Otherwise use the newest database"
                f" or, if the rest are no withdrawals, set first_nonce = {sent}"
            )
        return self._eth.get_transaction_count(self._hot)

    def pay(self) -> None:
        """Drive the payout that has the next nonce, or give that to the oldest payable one."""
        nonce = self.next_nonce()
        one = self._store.row("SELECT * FROM payouts WHERE nonce = ?", nonce) or self._choose(nonce)
        if one and (bid := self._bid(self._hot, nonce)):
            if one["failure"]:  # refunded, and then a reorganisation freed its nonce
                self._send(self._chain.coin.payment(self._hot, self._hot, 0), PLAIN_GAS, bid)
            else:
                self._send(self._payment(one, one["gas"] * bid.max_fee), one["gas"], bid)

    def sweep(self) -> None:
        """Move deposits to the hot wallet. One that fails holds up no other."""
        due, problems = "SELECT address FROM addresses WHERE sweep_at <= ?", []
        for (address,) in self._store.run(due, self._store.confirmed()["number"]):
            for asset, least in self._sweep_min.items():
                if (units := self._chain.balance(asset, address)) >= least:
                    try:
                        self._sweep(asset, address, units)
                    except (Fault, ContractLogicError, Web3RPCError) as error:
                        problems.append(f"{address} is not swept: {error}")
                    break
            else:
                self._store.run("UPDATE addresses SET sweep_at = NULL WHERE address = ?", address)
        if problems:
            raise Fault(problems[0])

    def _choose(self, nonce: int) -> sqlite3.Row | None:
        store, problems = self._store, []
        if nonce < self._settings.first_nonce:
            raise Fault(f"the hot wallet's nonce is {nonce}, below first_nonce")
        for one in store.run(f"{UNMINED} AND nonce IS NULL ORDER BY rowid"):
            try:
                gas = self._gas(self._payment(one, 0))
                self._payment(one, gas * self._market(nonce).max_fee)
            except ContractLogicError:
                refuse = "UPDATE payouts SET failure = ?, is_due = account != '' WHERE id = ?"
                store.run(refuse, "the recipient or the token refuses this payment", one["id"])
            except (Fault, Web3RPCError) as error:
                problems.append(f"{one['id']} waits: {error}")
            else:
                claim = "UPDATE payouts SET nonce = ?, gas = ? WHERE id = ? AND failure IS NULL"
                if claimed := store.run(f"{claim} RETURNING *", nonce, gas, one["id"]):
                    return claimed[0]
        if problems:
            raise Fault(problems[0])
        return None

    def _payment(self, one: sqlite3.Row, gas_wei: int) -> TxParams:
        """The transaction of a payout. Raises Fault if the hot wallet cannot afford it."""
        asset = self._chain.assets[one["asset"]]
        units = asset.units(one["amount"])
        payment = asset.payment(self._hot, one["address"], units)
        for kind, needed in {asset: units, self._chain.coin: payment["value"] + gas_wei}.items():
            if self._chain.balance(kind, self._hot) < needed:
                raise Fault(f"the hot wallet has too little {kind.name}")
        return payment

    def _sweep(self, asset: Asset, address: ChecksumAddress, units: int) -> None:
        coin = self._chain.coin
        if not (bid := self._bid(address, self._eth.get_transaction_count(address))):
            return
        if asset == coin:
            if (rest := units - PLAIN_GAS * bid.max_fee) > 0:
                self._send(coin.payment(address, self._hot, rest), PLAIN_GAS, bid)
            return
        gas = self._gas(payment := asset.payment(address, self._hot, units))
        if self._chain.balance(coin, address) >= gas * bid.max_fee:
            self._send(payment, gas, bid)
        elif not self._store.row(f"{UNMINED} AND account = '' AND address = ?", address):
            self._store.run(
                "INSERT INTO payouts (id, asset, address, amount) VALUES (?, ?, ?, ?)",
                f"gas-{uuid.uuid4().hex}",
                coin.name,
                address,
                coin.text(2 * gas * bid.max_fee),
            )

    def _gas(self, payment: TxParams) -> int:
        gas = self._eth.estimate_gas(payment, "latest")
        if gas > GAS_MAX:
            raise ContractLogicError(f"it needs {gas} gas; at most {GAS_MAX} is paid for")
        return gas if gas == PLAIN_GAS else gas * 3 // 2

    def _market(self, nonce: int) -> Bid:
        base, tip = self._eth.get_block("latest")["baseFeePerGas"], self._eth.max_priority_fee
        max_fee = min(2 * base + tip, self._settings.max_fee_gwei * 10**9)
        return Bid(nonce, max_fee, min(tip, max_fee))

    def _bid(self, sender: str, nonce: int) -> Bid | None:
        """The fees for a new transaction, or None while the last one with this nonce stands."""
        market = self._market(nonce)
        attempts = "SELECT * FROM attempts WHERE sender = ? AND nonce = ? ORDER BY max_fee DESC"
        for last in self._store.run(attempts, sender, nonce):
            if self._chain.request("eth_getTransactionByHash", last["hash"]):
                break
        else:  # never sent, dropped, or reorganised away
            return market
        if time.time() < last["signed_at"] + self._settings.replace_after_s:
            return None
        # Nodes take a replacement only if both fees rise by a tenth.
        max_fee = max(market.max_fee, last["max_fee"] * 9 // 8 + 1)
        if max_fee > self._settings.max_fee_gwei * 10**9:
            raise Fault(f"nonce {nonce} of {sender} is stuck; wait, or raise max_fee_gwei")
        return Bid(nonce, max_fee, max(market.tip, last["tip"] * 9 // 8 + 1))

    def _send(self, payment: TxParams, gas: int, bid: Bid) -> None:
        fields: dict[str, Any] = {**payment, "gas": gas, "chainId": self._eth.chain_id}
        fields |= {"nonce": bid.nonce, "maxFeePerGas": bid.max_fee, "maxPriorityFeePerGas": bid.tip}
        encoded = {k: v if isinstance(v, str) else Web3.to_hex(v) for k, v in fields.items()}
        signed = self._chain.request("eth_signTransaction", encoded)
        raw = signed if isinstance(signed, str) else signed["raw"]  # nodes differ
        key, sender = Web3.keccak(hexstr=HexStr(raw)).to_0x_hex(), payment["from"]
        attempt = "INSERT OR REPLACE INTO attempts VALUES (?, ?, ?, ?, ?, ?)"
        self._store.run(attempt, key, sender, bid.nonce, bid.max_fee, bid.tip, time.time())
        self._eth.send_raw_transaction(HexStr(raw))
        log.info("sent %s with nonce %d of %s", key, bid.nonce, sender)
