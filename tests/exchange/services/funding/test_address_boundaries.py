"""Addresses at the edges of their specifications, built here with valid checksums."""

from __future__ import annotations

import base64
import binascii
import hashlib

import pytest
from stdnum.bitcoin import bech32_checksum

from exchange.errors import ClientFault
from exchange.model.money.networks import NetworkTable
from exchange.services.funding.address_checksums import bech32_decoded, check_address, is_eip55
from exchange.services.funding.address_forms import canonical, check_memo, check_on_network

TABLE = NetworkTable()
BECH32, BECH32M = 1, 0x2BC830A3
RIPPLE = "rpshnaf39wBUDNEGHJKLM4PQRST7VWXYZ2bcdeCg65jkm8oFqi1tuvAxyz"


def groups(size):
    """`size` zero bytes in groups of 5 bits."""
    return [0] * -(-8 * size // 5)


def bech32(prefix, data, constant=BECH32):
    head = [*(ord(x) >> 5 for x in prefix), 0, *(ord(x) & 31 for x in prefix)]
    check = bech32_checksum([*head, *data, *[0] * 6]) ^ constant
    digits = [*data, *(check >> 5 * place & 31 for place in reversed(range(6)))]
    return prefix + "1" + "".join("qpzry9x8gf2tvdw0s3jn54khce6mua7l"[x] for x in digits)


def ripple(payload):
    raw = payload + hashlib.sha256(hashlib.sha256(payload).digest()).digest()[:4]
    number, text = int.from_bytes(raw), ""
    while number:
        number, digit = divmod(number, 58)
        text = RIPPLE[digit] + text
    return "r" * (len(raw) - len(raw.lstrip(b"\0"))) + text


def ton(flags):
    raw = bytes([flags, 0, *range(32)])
    return base64.urlsafe_b64encode(raw + binascii.crc_hqx(raw, 0).to_bytes(2)).decode()


@pytest.mark.parametrize(
    ("code", "valid", "invalid"),
    [
        ("BTC", bech32("bc", [1, *groups(2)], BECH32M), bech32("bc", [1, *groups(1)], BECH32M)),
        ("BTC", bech32("bc", [16, *groups(40)], BECH32M), bech32("bc", [16, *groups(41)], BECH32M)),
        ("BTC", bech32("bc", [0, *groups(20)]), bech32("bc", [0, *groups(20), 0])),
        ("ATOM", bech32("cosmos", groups(32)), bech32("cosmos", groups(21))),
        ("ATOM", bech32("cosmos", groups(20)), bech32("osmo", groups(20))),
        ("ETH", "0x" + "0" * 39 + "1", "0x" + "0" * 40),
        ("ETH", "0X" + "AB" * 20, "ab" * 21),
        ("XRP", ripple(b"\0" + b"a" * 20), ripple(b"\1" + b"a" * 20)),
        ("XRP", ripple(b"\5\x44" + b"a" * 29), ripple(b"\5\x44" + b"a" * 28)),
        ("TON", ton(0x51), ton(0xD1)),
        ("TON-TESTNET", ton(0x91), ton(0x92)),
        ("SOL", "1" * 31 + "2", "1" * 32),
        ("ACH", "111000025 1234", "111000025"),
        ("SEPA", "LC55 HEMM 0001 0001 0012 0012 0002 3015", "LC55 HEMM 0001 0001 0012 0012 0002"),
        ("SEPA", "RU03 0445 2522 5408 1781 0538 0913 1041 9", "RU03"),
    ],
)
def test_the_last_valid_address_and_the_first_invalid(code, valid, invalid):
    check_on_network(valid, TABLE.get(code), is_strict=True, field="address")
    with pytest.raises(ClientFault):
        check_on_network(invalid, TABLE.get(code), is_strict=True, field="address")


def test_the_flags_of_a_ton_address_make_no_other_account():
    assert {canonical(ton(flags)) for flags in (0x11, 0x51, 0x91)} == {bytes([0, *range(32)]).hex()}


def test_bech32_has_one_case_and_only_its_alphabet():
    address = bech32("bc", [0, *groups(20)])
    assert bech32_decoded(address.upper()) == ("bc", [0, *groups(20)], BECH32)
    for text in (address.capitalize(), address[:-1] + "b", "é" + address):
        assert bech32_decoded(text) == ("", [], 0)


def test_only_hex_digits_are_an_ethereum_address():
    assert not is_eip55("g" * 40)
    check_address("own wallet", "ETH")


def test_only_text_within_a_character_of_an_ibans_length_is_a_mistyped_one():
    check_address("BE31435411161155" + "12", "USD")
    with pytest.raises(ClientFault, match="fails its IBAN checksum"):
        check_address("BE31435411161155" + "1", "USD")


def test_a_mistyped_iban_of_the_shortest_country_is_named():
    with pytest.raises(ClientFault, match="check digits do not match"):
        check_on_network("Ann NO9386011117948", TABLE.get("SEPA"), is_strict=True, field="address")


def test_earlier_editions_take_an_iban_on_any_bank_system():
    check_on_network("BE31435411161155", TABLE.get("FPS"), is_strict=False, field="address")


@pytest.mark.parametrize(("code", "memo"), [("ETH", ""), ("XLM", "x" * 28), ("TON", "x" * 29)])
def test_the_longest_memos_that_fit(code, memo):
    check_memo(memo, TABLE.get(code))
