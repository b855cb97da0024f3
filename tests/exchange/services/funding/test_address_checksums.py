"""Address checksums. The vectors are those of EIP-55, BIP 350 and python-stdnum's manual."""

from __future__ import annotations

import pytest

from exchange.client import ClientError
from exchange.errors import ClientFault
from exchange.services.funding.address_checksums import check_address
from tests.exchange.services.funding.rig import ANN, funded, incoming

CHECKSUMMED = [
    "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed",
    "0xfB6916095ca1df60bB79Ce92cE3Ea74c37c5d359",
    "0xdbF03B407c01E7cD3CBea99509d93f8DDDC8C6FB",
    "0xD1220A0cf47c7B9Be7A2E6BA89F429762e7b9aDb",
    "bc1p0xlxvlhemja6c4dqv22uapctqupfhlxm9h8z3k2e72q4k9hcz7vqzk5jj0",
    "tb1qqqqqp399et2xygdj5xreqhjjvcmzhxw4aywxecjdzew6hylgvsesrxh6hy",
    "BC1QARDV855YJNGSPVXUTTQ897AQCA3LXJU2Y69JCE",
    "1NEDqZPvTWRaoho48qXuLLsrYomMXPABfD",
    "GR16 0110 1050 0000 1054 7023 795",
    "iban: be31435411161155",
]


@pytest.mark.promise(
    "back-office/custody.md", "EIP-55, bech32, Base58Check and IBAN checksums are checked"
)
@pytest.mark.parametrize("address", CHECKSUMMED)
def test_a_changed_missing_or_doubled_character_is_refused(address):
    check_address(address, "BTC")
    head, char, tail = address[:-2], address[-2], address[-1]
    for typed in ("7", "O", "", char * 2):
        with pytest.raises(ClientFault, match=r"(checksum|after 0x, not 40); copy it again"):
            check_address(head + typed + tail, "BTC")


@pytest.mark.promise(
    "back-office/custody.md", "The zero address and the wrong bech32 variant are refused"
)
@pytest.mark.parametrize(
    "address",
    [
        "bc1p0xlxvlhemja6c4dqv22uapctqupfhlxm9h8z3k2e72q4k9hcz7vqh2y7hd",  # bech32 for bech32m
        "bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kemeawh",  # the reverse
        "tb1qrp33g0q5c5txsp9arysrx4k6zdkfs4nce4xj0gdcccefvpysxf3q0sL5k7",  # mixed case
        "0x" + "0" * 40,
    ],
)
def test_an_invalid_address_is_named(address):
    with pytest.raises(ClientFault, match=address):
        check_address(address, "BTC")


@pytest.mark.promise(
    "back-office/custody.md", "Text without a checksum passes on an unknown network"
)
@pytest.mark.parametrize(
    "address",
    [
        CHECKSUMMED[0].lower(),
        CHECKSUMMED[0].upper(),
        "0x" + "aB" * 32,
        "Example Bank 12345678",
        "DE89 3704 0044 0532 0130 00 Ann Lee",
        "US12 3456 7890 1234",
        "bc1qexample",
        "1234567890123456789012345678901234",
    ],
)
def test_text_without_a_checksum_passes(address):
    check_address(address, "USD")


@pytest.mark.promise("back-office/custody.md", "A mistyped address holds no funds")
async def test_a_mistyped_address_holds_no_funds_and_is_not_listed(tmp_path):
    wrong = {"address": CHECKSUMMED[0].replace("aA", "Aa"), **ANN}
    async with funded(tmp_path) as d:
        await d.report(incoming("a", "10"))
        with pytest.raises(ClientError, match="EIP-55"):
            await d.withdraw("1", by=d.admin, **wrong)
        with pytest.raises(ClientError, match="EIP-55"):
            await d.staff("AddWithdrawalAddress", asset="BTC", **wrong)
        assert await d.booked() == "10"
        assert not (await d.staff("ListWithdrawals")).payments
        assert len((await d.staff("ListWithdrawalAddresses", **ANN)).addresses) == 3


def test_an_ethereum_address_that_was_cut_short_is_refused():
    with pytest.raises(ClientFault, match="copy it again"):
        check_address("0x12ab", "ETH")
