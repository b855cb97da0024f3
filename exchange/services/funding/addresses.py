"""Checks the checksum of a withdrawal address whose form is recognised. Other text passes."""

from __future__ import annotations

import hashlib
import re

from exchange.errors import invalid

BECH32 = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
BECH32_RESIDUE, BECH32M_RESIDUE = 1, 0x2BC830A3
ETHEREUM = frozenset({"ETH", "ETHEREUM", "ERC20"})
ROOTSTOCK = frozenset({"RSK", "RBTC", "ROOTSTOCK"})
"""Its addresses look like Ethereum's, but their checksum includes the chain id."""

BASE58_NETWORKS = frozenset(
    {"BTC", "BITCOIN", "BCH", "LTC", "LITECOIN", "DOGE", "DASH", "TRX", "TRON", "TRC20"}
)
"""Base58 has no prefix that tells it from other text, so the network must be one of these."""


def check_address(address: str, network: str) -> None:
    """Raise ClientFault for an address that is mistyped."""
    if re.fullmatch(r"0[xX]0{40}", address):
        raise invalid("address", f"{address} is the zero address, which nobody owns")
    is_meant = network in ETHEREUM and address.lower().startswith("0x")
    if is_meant or re.fullmatch(r"0[xX][0-9a-zA-Z]{39,41}", address):
        form, is_valid = "EIP-55", network in ROOTSTOCK or _is_eip55(address[2:])
    elif re.fullmatch(r"(?ai)(bc|tb|bcrt|ltc|tltc)1[0-9a-z]{38,87}", address):
        form, is_valid = "bech32", _is_segwit(address)
    elif network in BASE58_NETWORKS and re.fullmatch(r"[1-9ADLMTXmn][0-9a-zA-Z]{31,34}", address):
        form, is_valid = "Base58Check", _is_base58check(address)
    elif re.fullmatch(r"(?ai)(IBAN:? ?)?[A-Z]{2}\d\d([ -]?[0-9A-Z]){10,31}", address):
        form, is_valid = "IBAN", not _is_mistyped_iban(address)
    else:
        return
    if not is_valid:
        raise invalid("address", f"{address} fails its {form} checksum; copy it again")


def _is_eip55(digits: str) -> bool:
    from Crypto.Hash import keccak

    if not re.fullmatch(r"[0-9a-f]{40}", lower := digits.lower()):
        return False
    hashed = keccak.new(data=lower.encode(), digest_bits=256).hexdigest()
    cased = "".join(x.upper() if y >= "8" else x for x, y in zip(lower, hashed, strict=False))
    return digits in {cased, lower, digits.upper()}  # in one case it carries no checksum


def _is_segwit(address: str) -> bool:
    from stdnum.bitcoin import bech32_checksum

    prefix, _, rest = address.lower().partition("1")
    data = [BECH32.find(char) for char in rest]
    if -1 in data or not (address.islower() or address.isupper()):
        return False
    high, low = zip(*(divmod(ord(char), 32) for char in prefix), strict=True)
    residue = BECH32M_RESIDUE if data[0] else BECH32_RESIDUE
    return bech32_checksum([*high, 0, *low, *data]) == residue


def _is_base58check(address: str) -> bool:
    from stdnum.bitcoin import b58decode

    if re.search("[0OIl]", address):
        return False
    raw = b58decode(address)
    return hashlib.sha256(hashlib.sha256(raw[:-4]).digest()).digest().startswith(raw[-4:])


def _is_mistyped_iban(address: str) -> bool:
    """Only text within one character of its country's length is taken for an IBAN."""
    from stdnum import iban, numdb

    number = iban.compact(address).removeprefix("IBAN").removeprefix(":")
    layout = numdb.get("iban").info(number)[0][1].get("bban", "")
    length = 4 + sum(map(int, re.findall(r"\d+", layout)))
    return abs(len(number) - length) <= 1 and not iban.is_valid(number, check_country=False)
