"""The CA's revocation list, DIR/crl.pem (RFC 5280).

It is replaced atomically and is valid as long as the CA, so it needs no periodic renewal.
"""

from __future__ import annotations

import datetime as dt
import time
from collections.abc import Iterable
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from storage.durable import write_durably
from storage.presence import exists

CRL = "crl"
MODE = 0o644
CLOCK_SKEW = dt.timedelta(minutes=5)
"""What is signed is valid from a little earlier: the clock of another machine may be behind."""


def revoked_in(directory: Path) -> list[x509.RevokedCertificate]:
    """What the list in a directory says; [] without one. Raises OSError, ValueError (no list)."""
    path = directory / f"{CRL}.pem"
    return list(x509.load_pem_x509_crl(path.read_bytes())) if exists(path) else []


def revoked_now(serial_number: int) -> x509.RevokedCertificate:
    """A revocation list entry for a certificate that is revoked now."""
    builder = x509.RevokedCertificateBuilder().serial_number(serial_number)
    return builder.revocation_date(dt.datetime.now(dt.UTC)).build()


def issuer_id(key: ec.EllipticCurvePrivateKey) -> x509.AuthorityKeyIdentifier:
    """The extension that names the signing key."""
    return x509.AuthorityKeyIdentifier.from_issuer_public_key(key.public_key())


def write_list(
    directory: Path,
    authority: x509.Certificate,
    key: ec.EllipticCurvePrivateKey,
    rows: Iterable[x509.RevokedCertificate],
) -> None:
    """Write the list, signed by `key` of `authority`, in place of the one that is there."""
    builder = (
        x509.CertificateRevocationListBuilder()
        .issuer_name(authority.subject)
        .last_update(dt.datetime.now(dt.UTC) - CLOCK_SKEW)
        .next_update(authority.not_valid_after_utc)
        .add_extension(issuer_id(key), critical=False)
        .add_extension(x509.CRLNumber(time.time_ns()), critical=False)  # rises across renewals
    )
    for row in rows:
        builder = builder.add_revoked_certificate(row)
    signed = builder.sign(key, hashes.SHA256())
    write_durably(directory / f"{CRL}.pem", signed.public_bytes(serialization.Encoding.PEM), MODE)
