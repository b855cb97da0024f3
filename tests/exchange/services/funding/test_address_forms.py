"""Addresses against their networks.

The vectors are from BIP 173, BIP 350, EIP-55, SEP-23, TON's and the XRP Ledger's manuals,
python-stdnum's manual, and well-known addresses on the other chains.
"""

from __future__ import annotations

import pytest

from exchange.errors import ClientFault, OperatorFault
from exchange.model.money.networks import BUILT_IN, NetworkTable
from exchange.services.funding.address_file import read_addresses
from exchange.services.funding.address_forms import (
    canonical,
    check_memo,
    check_on_network,
    is_placeholder,
)
from exchange.services.funding.config import Config, NetworkConfig

TABLE = NetworkTable()
VALID = [
    ("BTC", "BC1QW508D6QEJXTDG4Y5R3ZARVARY0C5XW7KV8F3T4"),
    ("BTC", "bc1p0xlxvlhemja6c4dqv22uapctqupfhlxm9h8z3k2e72q4k9hcz7vqzk5jj0"),
    ("BTC", "bc1zw508d6qejxtdg4y5r3zarvaryvaxxpcs"),
    ("bitcoin", "1NEDqZPvTWRaoho48qXuLLsrYomMXPABfD"),
    ("SIGNET", "tb1qrp33g0q5c5txsp9arysrx4k6zdkfs4nce4xj0gdcccefvpysxf3q0sl5k7"),
    ("ERC-20", "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed"),
    ("TRC20", "TR7NHqjeKQxGTCi8q8ZY4pL8otSzgjLj6t"),
    ("LTC", "LVg2kJoFNg45Nbpy53h7Fe1wKyeXVRhMH9"),
    ("DOGE", "DH5yaieqoZN36fDVciNyRueRGvGLR3mr7L"),
    ("XRP", "rHb9CJAWyB4rj91VRWn96DkukG4bwdtyTh"),
    ("XRP", "X7AcgcsBL6XDcUb289X4mJ8djcdyKaB5hJDWMArnXr61cqZ"),
    ("XLM", "GA7QYNF7SOWQ3GLR2BGMZEHXAVIRZA4KVWLTJJFC7MGXUA74P7UJVSGZ"),
    ("XLM", "MA7QYNF7SOWQ3GLR2BGMZEHXAVIRZA4KVWLTJJFC7MGXUA74P7UJVAAAAAAAAAAAAAJLK"),
    ("TON", "EQDKbjIcfM6ezt8KjKJJLshZJJSqX7XOA4ff-W72r5gqPrHF"),
    ("ATOM", "cosmos1fl48vsnmsdzcv85q5d2q4z5ajdha8yu34mf0eh"),
    ("SEPA", "GR16 0110 1050 0000 1054 7023 795"),
    ("SOL", "EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v"),
]


def check(address, code, *, is_strict=True):
    check_on_network(address, TABLE.get(code), is_strict=is_strict, field="address")


@pytest.mark.promise(
    "back-office/custody.md", "An address of another network is refused in every edition"
)
@pytest.mark.parametrize(("code", "address"), VALID)
def test_an_address_passes_on_its_network_and_on_no_other_in_any_edition(code, address):
    check(address, code)
    family = TABLE.get(code).form.removesuffix("-test")
    for other in {row[0] for row in VALID}:
        if TABLE.get(other).form.removesuffix("-test") != family:
            with pytest.raises(ClientFault, match=f"looks like .*; {TABLE.get(other).name} needs"):
                check(address, other, is_strict=False)


@pytest.mark.parametrize(("code", "address"), VALID[:-1])  # Solana has no checksum.
def test_one_changed_character_is_refused(code, address):
    for place in range(len(address)):
        typed = "7" if address[place] != "7" else "2"
        with pytest.raises(ClientFault):
            check(address[:place] + typed + address[place + 1 :], code)


@pytest.mark.parametrize(
    "address",
    [
        "bc1p0xlxvlhemja6c4dqv22uapctqupfhlxm9h8z3k2e72q4k9hcz7vqh2y7hd",  # bech32 for bech32m
        "BC130XLXVLHEMJA6C4DQV22UAPCTQUPFHLXM9H8Z3K2E72Q4K9HCZ7VQ7ZWS8R",  # witness version 17
        "bc1pw5dgrnzv",  # a program of 1 byte
        "BC1QR508D6QEJXTDG4Y5R3ZARVARYV98GJ9P",  # 16 bytes for version 0
        "bc1p0xlxvlhemja6c4dqv22uapctqupfhlxm9h8z3k2e72q4k9hcz7v07qwwzcrf",  # too much padding
        "bc1gmk9yu",  # no data
        *("1", "111", "own wallet", "ünïcode1qqqqqq"),
    ],
)
def test_an_invalid_bitcoin_address_is_refused(address):
    with pytest.raises(ClientFault, match=address):
        check(address, "BTC")


def test_earlier_editions_still_take_free_text_and_test_addresses():
    for address in ("own wallet", VALID[4][1]):
        check(address, "BTC", is_strict=False)
    with pytest.raises(ClientFault, match="looks like a Bitcoin test address"):
        check(VALID[4][1], "BTC")


@pytest.mark.parametrize(
    ("address", "own", "other"),
    [
        ("T719a5UwUCnEs54UsxG9CJYYDhwmFCqkr7wxCcNcfZ6p5GZ", "XRP-TESTNET", "XRP"),
        ("X7AcgcsBL6XDcUb289X4mJ8djcdyKaB5hJDWMArnXr61cqZ", "XRP", "XRP-TESTNET"),
        ("3J98t1WpEZ73CNmQviecrnyiWrnqRhWNLy", "BTC", "LTC"),
    ],
)
def test_only_earlier_editions_take_a_related_networks_address(address, own, other):
    check(address, own)
    check(address, other, is_strict=False)
    with pytest.raises(ClientFault, match="looks like"):
        check(address, other)


@pytest.mark.parametrize(
    ("code", "right", "wrong"),
    [
        ("SEPA", "Example Bank, IBAN: BE31 4354 1116 1155 Ann Lee", "Bank BE31 4354 1116 1156"),
        ("SWIFT", "AGRIFRPP882 BE31435411161155", "AGRIFRPP882 BE31435411161156"),
        ("SWIFT", "AGRIFRPP 12345678", "12345678"),
        ("ACH", "routing 111000025, account 12345678", "routing 112000025, account 12345678"),
        ("FPS", "20-00-00 55779911", "20-00-00 5577991"),
    ],
)
def test_bank_details_may_have_other_words(code, right, wrong):
    check(right, code)
    with pytest.raises(ClientFault):
        check(wrong, code)


@pytest.mark.parametrize(
    ("code", "address", "problem"),
    [
        ("ETH", VALID[5][1][:-1], "has 39 characters after 0x, not 40"),
        ("ETH", f"{VALID[5][1][:9]} {VALID[5][1][9:]}", "has a space inside"),
        ("BTC", f"{VALID[1][1][:9]} {VALID[1][1][9:]}", "has a space inside"),
        ("ETH", f"ethereum:{VALID[5][1]}", "starts with `ethereum:`"),
        ("SEPA", "Example Bank, IBAN BE31 4354 1116 1156, Ann Lee", "check digits"),
        ("SWIFT", "BE31435411161155", "needs the bank's BIC"),
    ],
)
def test_a_refusal_names_the_copying_error(code, address, problem):
    with pytest.raises(ClientFault, match=problem):
        check(address, code)


def test_a_file_without_a_header_is_told_to_add_one(tmp_path):
    (path := tmp_path / "list.csv").write_text(f"{VALID[5][1]}\n")
    with pytest.raises(OperatorFault, match="add the line `address`"):
        read_addresses(str(path))


def test_a_memo_must_fit_its_network():
    check_memo("4294967295", TABLE.get("XRP"))
    for code, memo in (("XRP", "4294967296"), ("XRP", "ann"), ("ETH", "1"), ("XLM", "x" * 29)):
        with pytest.raises(ClientFault, match="memo"):
            check_memo(memo, TABLE.get(code))


def test_placeholders_are_told_from_addresses():
    assert all(map(is_placeholder, ("YOUR-USDT-ADDRESS", "<address>", "TODO", "0x...", "$WALLET")))
    assert not any(is_placeholder(text) for _, text in [*VALID, ("", "My Bank 12345678")])


def test_the_spellings_of_an_address_are_one():
    assert canonical(VALID[0][1]) == VALID[0][1].lower()
    assert canonical(VALID[5][1]) == VALID[5][1].lower()
    assert canonical(VALID[3][1]) == VALID[3][1]


def test_no_code_or_alias_names_two_networks():
    for row in BUILT_IN:
        assert all(TABLE.find(name) == row for name in (row.code, *row.aliases))


def test_an_operator_overrides_a_network_or_adds_one():
    anvil = NetworkConfig("erc20", name="Anvil", transaction_url="").network()
    assert (anvil.code, anvil.form, anvil.transaction_link("a" * 64)) == ("ETH", "evm", "")
    assert NetworkTable([anvil]).get("Ethereum").name == "Anvil"
    for wrong, problem in (
        ({"code": "NEW"}, "needs a name and a form"),
        ({"code": "ETH", "address_url": "javascript:alert({})"}, "must be like"),
        ({"code": "ETH", "aliases": ("TRC20",)}, "already names Tron"),
    ):
        with pytest.raises(ValueError, match=problem):
            NetworkConfig(**wrong)
    with pytest.raises(ValueError, match="twice"):
        Config(networks=(NetworkConfig("ETH"), NetworkConfig("ERC20")))
