"""The certificates of the public API tell when they end, and say so in time."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from cli.security import pki
from exchange.config.node_config import TlsConfig
from exchange.errors import OperatorFault
from exchange.rpc.access.tls.certificate_expiry import (
    EXPIRY_ALARM_S,
    CertificateExpiry,
    certificate_expiry_of,
)

NOW_S = 1_800_000_000.0  # 2027-01-15
DAY_S = 86_400


@pytest.mark.parametrize(
    ("ends", "told"),
    [
        (CertificateExpiry(), ""),
        (CertificateExpiry(NOW_S + EXPIRY_ALARM_S + 1, NOW_S + EXPIRY_ALARM_S + 1), ""),
        (CertificateExpiry(NOW_S + EXPIRY_ALARM_S), "ends on 2027-02-14"),
        (CertificateExpiry(0.0), "is not valid"),
        (CertificateExpiry(client_ca_s=NOW_S + DAY_S), "client_ca_file) ends on 2027-01-16"),
    ],
)
def test_the_end_is_told_a_month_before(ends: CertificateExpiry, told: str) -> None:
    assert told in ends.alarm(NOW_S)
    assert bool(ends.alarm(NOW_S)) == bool(told)


def test_the_ends_are_read_from_the_files(tmp_path: Path) -> None:
    pki.init(tmp_path / "pki", ["n1"], days=3)
    folder = tmp_path / "pki"
    files = TlsConfig(str(folder / "n1.pem"), str(folder / "n1.key"), str(folder / "ca.pem"))

    ends = certificate_expiry_of(files)

    for end_s in ends:
        assert 2 * DAY_S < end_s - time.time() <= 4 * DAY_S
    assert certificate_expiry_of(TlsConfig()) == CertificateExpiry()


def test_a_key_of_another_certificate_is_refused_by_name(tmp_path: Path) -> None:
    pki.init(tmp_path / "pki", ["n1", "n2"])
    folder = tmp_path / "pki"

    with pytest.raises(OperatorFault, match=r"KEY_VALUES_MISMATCH; the files are .*n1.pem"):
        certificate_expiry_of(TlsConfig(str(folder / "n1.pem"), str(folder / "n2.key")))
