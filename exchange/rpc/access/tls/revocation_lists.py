"""Certificate revocation lists (RFC 5280, PEM).

They are checked here and not in the TLS handshake, because gRPC for Python cannot read them, and
because TLS would refuse everyone once a list expired. Here an expired list still applies, and
raises an alarm.
"""

from __future__ import annotations

import functools
import hashlib
import logging
import re
import time
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import NamedTuple

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm

from exchange.config.watched_files import WatchedFiles
from exchange.errors import OperatorFault
from exchange.rpc.access.tls.served_certificates import read_pem

log = logging.getLogger("lockstep.gateway")

PEM = b"-----BEGIN"
CERTIFICATES_KNOWN_MAX = 4096
"""How many certificates are cached, so that each is parsed once and not for every call."""

CertificateId = tuple[bytes, int]
"""The identity of a certificate: its issuer and its serial number."""

_LIST = re.compile(rb"-----BEGIN X509 CRL-----.+?-----END X509 CRL-----", re.DOTALL)


class FileSetting(NamedTuple):
    """A file that the configuration names: the setting's key, and the file's path."""

    key: str
    path: str


class RevocationLists:
    """The certificate revocation lists (CRLs) of a PEM file, reloaded when the file changes.

    Event loop thread only, except for `why_refused`.

    Args:
        lists: the file of the lists.
        authorities: the file of the authorities that must have signed them.

    Raises:
        OperatorFault: a list cannot be used.
    """

    def __init__(self, lists: FileSetting, authorities: FileSetting) -> None:
        self._lists = lists
        self._authorities = authorities
        self._files = WatchedFiles(lists.path, authorities.path)
        self._problem = ""
        self._load()

    def _load(self) -> None:
        self.revoked, self._next_update_s = _read(self._lists, self._authorities)
        self.version = hashlib.sha256(repr(sorted(self.revoked)).encode()).hexdigest()[:16]

    def why_refused(self, certificate: bytes) -> str:
        """Why a certificate, PEM or DER, is to be refused; "" = it is not. Any thread."""
        return why_refused(certificate, self.revoked)

    def renew(self) -> bool:
        """Reload the lists if their files have changed. Returns whether new ones are in force."""
        if not self._files.changed():
            return False
        try:
            self._load()
        except OperatorFault as error:
            self._problem = f"{error}; the previous list stays in force"
            return False
        self._problem = ""
        log.info("%s has changed: %s certificates are revoked", self._lists.path, len(self.revoked))
        return True

    def alarm(self, now_s: float) -> str:
        """The alarm about unusable or outdated lists; "" if there is none."""
        if self._problem or now_s < self._next_update_s:
            return self._problem
        end = time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(self._next_update_s))
        return (
            f"{self._lists.key} = {self._lists.path!r} should have been renewed by {end}: "
            "certificates revoked since then are still accepted. Put the authority's newest list "
            "there; it is reloaded"
        )


def why_refused(certificate: bytes, revoked: frozenset[CertificateId]) -> str:
    """Why a certificate, PEM or DER, is to be refused; "" = it is not."""
    try:
        number = _number(certificate)
    except ValueError as error:
        return f"the certificate's revocation status is unknown: {error}"
    return "this certificate was revoked" if number in revoked else ""


def _read(lists: FileSetting, authorities: FileSetting) -> tuple[frozenset[CertificateId], float]:
    """The revoked certificates, and the Unix time of the next update. Raises OperatorFault."""
    lists_pem = read_pem(lists.key, lists.path)
    authorities_pem = read_pem(authorities.key, authorities.path)
    revoked: set[CertificateId] = set()
    next_update = datetime.max.replace(tzinfo=UTC)
    try:
        signers = x509.load_pem_x509_certificates(authorities_pem)
        crls = [x509.load_pem_x509_crl(pem) for pem in _LIST.findall(lists_pem)]
        for crl in crls:
            _require_complete_and_signed(crl, signers, authorities.key)
            issuer = crl.issuer.public_bytes()
            revoked.update((issuer, row.serial_number) for row in crl)
            next_update = min(next_update, crl.next_update_utc or next_update)
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise OperatorFault(f"{lists.key} = {lists.path!r} cannot be used: {error}") from error
    if not crls:
        raise OperatorFault(f"{lists.key} = {lists.path!r} holds no revocation list")
    return frozenset(revoked), next_update.timestamp()


def _require_complete_and_signed(
    crl: x509.CertificateRevocationList, signers: Sequence[x509.Certificate], key: str
) -> None:
    """Raise ValueError unless one of `signers` has signed the list, and the list is complete."""
    issuer = crl.issuer.rfc4514_string()
    keys = [signer.public_key() for signer in signers if signer.subject == crl.issuer]
    if not any(crl.is_signature_valid(public_key) for public_key in keys):  # type: ignore[arg-type]
        raise ValueError(f"no authority of {key} signed the list of {issuer}")
    for extension in crl.extensions:
        value = extension.value
        is_delta = isinstance(value, x509.DeltaCRLIndicator)
        is_indirect = isinstance(value, x509.IssuingDistributionPoint) and value.indirect_crl
        if is_delta or is_indirect:
            raise ValueError(f"the list of {issuer} is not a complete list from its own CA")


@functools.lru_cache(CERTIFICATES_KNOWN_MAX)
def _number(raw: bytes) -> CertificateId:
    load = x509.load_pem_x509_certificate if raw.startswith(PEM) else x509.load_der_x509_certificate
    certificate = load(raw)
    return certificate.issuer.public_bytes(), certificate.serial_number
