"""Play money on Anvil: deploy a token, or pay ether or that token to an address."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from hexbytes import HexBytes
from vyper import compile_code
from web3 import HTTPProvider, Web3
from web3.types import Nonce, RPCEndpoint, TxParams
from web3.utils import get_create_address

from .chain import FAILURES, Asset, parse_address

KEY = Web3.keccak(text="play money")
"""Public, and worth nothing: only Anvil gives its account ether."""

FAUCET = Web3().eth.account.from_key(KEY).address
TOKEN = get_create_address(FAUCET, Nonce(0))
ASSETS = {"ETH": Asset("ETH", None, 18), "USDT": Asset("USDT", TOKEN, 6)}


def send(web3: Web3, fields: TxParams) -> HexBytes:
    """Send a transaction from the faucet. Returns its hash."""
    eth = web3.eth
    web3.manager.request_blocking(RPCEndpoint("anvil_setBalance"), [FAUCET, hex(10**27)])
    nonce = eth.get_transaction_count(FAUCET, "pending")
    usual = {"nonce": nonce, "gas": 10**6, "gasPrice": 2 * eth.gas_price, "chainId": eth.chain_id}
    signed = eth.account.sign_transaction({**usual, **fields}, KEY)
    return eth.send_raw_transaction(signed.raw_transaction)


def deployment() -> TxParams:
    """The transaction that creates TOKEN, if it is the faucet's first."""
    return {"data": compile_code(Path(__file__).with_name("play_token.vy").read_text())["bytecode"]}


def main() -> None:
    """Deploy the token if it is missing, and make the payment if one is given."""
    parser = argparse.ArgumentParser("faucet", description=__doc__)
    parser.add_argument("node", help="Anvil's URL")
    parser.add_argument("--pay", nargs=3, metavar=("AMOUNT", "ETH|USDT", "ADDRESS"))
    options = parser.parse_args()
    web3 = Web3(HTTPProvider(options.node))
    try:
        if not web3.eth.get_code(TOKEN):
            web3.eth.wait_for_transaction_receipt(send(web3, deployment()))
        if not options.pay:
            print(f"USDT is at {TOKEN}")
            return
        amount, name, to = options.pay
        if not (asset := ASSETS.get(name.upper())):
            parser.error(f"the faucet has ETH and USDT, not {name!r}")
        key = send(web3, asset.payment(FAUCET, parse_address(to), asset.units(amount)))
        if not web3.eth.wait_for_transaction_receipt(key)["status"]:
            sys.exit(f"faucet: transaction {key.to_0x_hex()} failed")
        print(key.to_0x_hex())
    except (*FAILURES, ValueError) as error:
        sys.exit(f"faucet: {error}")


if __name__ == "__main__":
    main()
