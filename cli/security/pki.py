"""A cluster's certificate authority and the certificates of its nodes, services and clients.

The subject alternative name `URI:ROLE:NAME` is the identity. Keys are P-256, readable only by their
owner, and never overwritten. The files are DIR/NAME.pem and DIR/NAME.key.
"""

from __future__ import annotations

import datetime as dt
import ipaddress
import os
import re
import secrets
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from cli.security.revocation_list import (
    CLOCK_SKEW,
    CRL,
    issuer_id,
    revoked_in,
    revoked_now,
    write_list,
)
from exchange.config.node_config import SECRETS_KEY_FILE
from storage.durable import fsync_directory, make_directory, move_durably
from storage.presence import exists, glob

CA = "ca"
NODE, OPERATOR, MEMBER = "node", "operator", "member"
SERVICE = "service"
"""For the services' listeners. It has no rights, and no node accepts it as a peer."""
EARLIER = "earlier"
"""DIR/earlier/NAME/ has the certificates that renewals replaced, which may still be valid."""

DAYS = 825
DNS_NAME = re.compile(
    r"(\*\.)?([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*(?!\d+$)[a-z0-9][a-z0-9-]{0,62}"
)
KEY_MODE, CERTIFICATE_MODE, DIRECTORY_MODE = 0o600, 0o644, 0o700


class PkiError(Exception):
    """A certificate or key file already exists, is missing or is invalid; the text says which."""


@dataclass(frozen=True, slots=True)
class CertificateInfo:
    """The subject, names, expiry and revocation state of a certificate file of `exctl pki`.

    path: of the certificate.
    subject: its common name.
    names: subject alternative names.
    not_after: end of validity, UTC.
    is_authority: whether it may sign others.
    is_revoked: whether the directory's list names it.
    """

    path: Path
    subject: str
    names: tuple[str, ...]
    not_after: dt.datetime
    is_authority: bool
    is_revoked: bool = False

    def days_left(self, now: dt.datetime) -> int:
        """Whole days until the end of validity; negative = it is over."""
        return (self.not_after - now).days


def init(
    directory: Path,
    nodes: Sequence[str],
    *,
    operators: Sequence[str] = (OPERATOR,),
    addresses: Sequence[str] = ("127.0.0.1",),
    days: int = DAYS,
) -> list[CertificateInfo]:
    """Make an authority and the identities of a new cluster in an empty or new directory.

    Args:
        directory: made if it is not there, with mode 0700.
        nodes: names of the nodes.
        operators: names of the operators; their files are NAME.pem, NAME.key.
        addresses: IP addresses or DNS names under which clients reach the nodes.
        days: validity, from now on.

    Raises:
        PkiError: the directory holds something, a name comes twice, or is `ca` or `crl`.
        ValueError: an address is not an IP address or DNS name.
    """
    names = [*nodes, *operators]
    if len({CA, CRL, *names}) < len(names) + 2:
        told = ", ".join(names)
        raise PkiError(f"names must differ from each other, {CA!r} and {CRL!r}: {told}")
    for address in addresses:
        _host_name(address)  # before anything is written
    _make_directory(directory)
    subject = x509.Name(
        [
            x509.NameAttribute(NameOID.COMMON_NAME, "lockstep cluster authority"),
            x509.NameAttribute(NameOID.SERIAL_NUMBER, secrets.token_hex(8)),
        ]
    )
    made = [_make_authority(directory, subject, ec.generate_private_key(ec.SECP256R1()), days)]
    made.extend(issue(directory, NODE, name, addresses=addresses, days=days) for name in nodes)
    made.extend(issue(directory, OPERATOR, name, days=days) for name in operators)
    write_list(directory, *_authority(directory), [])
    return made


def issue(
    directory: Path, role: str, name: str, *, addresses: Sequence[str] = (), days: int = DAYS
) -> CertificateInfo:
    """One more identity, signed by the authority in `directory`.

    Args:
        directory: that `init` made.
        role: node, service, operator or member.
        name: as the cluster, or the exchange, knows it.
        addresses: IP addresses or DNS names of a node or service.
        days: validity; never beyond the authority's.

    Raises:
        PkiError: there is no authority, the name has files already, or a service has a wildcard.
        ValueError: an address is not an IP address or DNS name.
    """
    if name == CRL:
        raise PkiError(f"{name!r} is reserved for the revocation list; choose another name")
    if role == SERVICE and (wildcard := next((one for one in addresses if "*" in one), "")):
        raise PkiError(
            f"{wildcard!r} could match a node, so clients would accept the services as one; list "
            "each name, or give web and FIX a certificate of their own in [public_tls]"
        )
    authority, key = _authority(directory)
    own = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, f"{role}:{name}")])
    names: list[x509.GeneralName] = [x509.UniformResourceIdentifier(f"{role}:{name}")]
    purposes = [ExtendedKeyUsageOID.CLIENT_AUTH]
    if role in {NODE, SERVICE}:
        names += [_host_name(address) for address in addresses]
        purposes.append(ExtendedKeyUsageOID.SERVER_AUTH)
    certificate = (
        _builder(subject, authority.subject, own.public_key(), days, authority.not_valid_after_utc)
        .add_extension(x509.SubjectAlternativeName(names), critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_usage(is_authority=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage(purposes), critical=False)
        .add_extension(issuer_id(key), critical=False)
        .sign(key, hashes.SHA256())
    )
    _write(directory, name, certificate, own)
    return _identity(directory / f"{name}.pem", certificate)


def ensure_service(directory: Path, name: str, addresses: Sequence[str]) -> None:
    """Issue a service's certificate, unless it exists and lists these addresses.

    One that lacks some is replaced by one that lists its own too. Raises as `issue` does.
    """
    path = directory / f"{name}.pem"
    if exists(path):
        certificate = _read_certificate(path)
        identity, *listed = _identity(path, certificate).names
        if identity != f"{SERVICE}:{name}":
            raise PkiError(f"{path} is of {identity}, but that name is needed for a service")
        is_complete = {str(_host_name(address).value) for address in addresses} <= set(listed)
        if is_complete and exists(path.with_suffix(".key")):
            return
        _authority(directory)  # before anything is moved
        addresses = list(dict.fromkeys([*listed, *addresses]))
        make_directory(directory / EARLIER / name)
        move_durably(path, directory / EARLIER / name / f"{certificate.serial_number:x}.pem")
    path.with_suffix(".key").unlink(missing_ok=True)
    issue(directory, SERVICE, name, addresses=addresses)


def renew(old: Path, new: Path, *, days: int = DAYS) -> list[CertificateInfo]:
    """The identities of `old` once more in an empty or new directory, valid from now on.

    The authority keeps its key and its name, so that nodes with old and with new certificates trust
    each other: they can be changed one after the other. What was revoked is not made again, and
    stays revoked. The key of the API secrets, which a local cluster keeps here, is copied.

    Raises PkiError: there is no authority in `old`, or `new` holds something.
    """
    authority, key = _authority(old)
    found = [one for one in show(old) if not (one.is_authority or one.is_revoked)]
    _make_directory(new)
    made = [_make_authority(new, authority.subject, key, days)]
    for one in found:
        role, _, name = one.subject.partition(":")
        addresses = [text for text in one.names if not text.startswith(f"{role}:")]
        made.append(issue(new, role, name, addresses=addresses, days=days))
        folder = new / EARLIER / name
        make_directory(folder)
        for serial, certificate in _held(one.path).items():
            public = certificate.public_bytes(serialization.Encoding.PEM)
            _create(folder / f"{serial:x}.pem", public, CERTIFICATE_MODE)
    write_list(new, *_authority(new), _revoked(old))
    if exists(old / SECRETS_KEY_FILE) and not exists(new / SECRETS_KEY_FILE):
        _create(new / SECRETS_KEY_FILE, (old / SECRETS_KEY_FILE).read_bytes(), KEY_MODE)
    return made


def revoke(directory: Path, name: str) -> CertificateInfo:
    """Add the certificate of `name`, and those that it replaced, to the revocation list.

    Raises PkiError: there is no authority or no such certificate, or it is revoked already.
    """
    authority, key = _authority(directory)
    rows = _revoked(directory)
    path = directory / f"{name}.pem"
    certificate = _read_certificate(path)
    found = _identity(path, certificate, rows)
    if found.is_authority:
        raise PkiError(f"{path} is the authority: revoking it would invalidate every certificate")
    serials = _held(path).keys() - {row.serial_number for row in rows}
    if not serials:
        raise PkiError(f"{path} is revoked already")
    if authority.not_valid_after_utc <= dt.datetime.now(dt.UTC):
        raise PkiError(f"the authority in {directory} has expired, and so have its certificates")
    rows.extend(map(revoked_now, sorted(serials)))
    write_list(directory, authority, key, rows)
    return _identity(path, certificate, rows)


def show(directory: Path) -> list[CertificateInfo]:
    """What every certificate in a directory says, the authority's first.

    Raises PkiError if there is none, or a .pem file is no certificate.
    """
    found = (path for path in glob(directory, "*.pem") if path.stem != CRL)
    paths = sorted(found, key=lambda path: (path.stem != CA, path.stem))
    if not paths:
        raise PkiError(f"{directory} has no certificates; `exctl pki init` makes them")
    rows = _revoked(directory)
    return [_identity(path, _read_certificate(path), rows) for path in paths]


def _held(path: Path) -> dict[int, x509.Certificate]:
    """A certificate and its holder's earlier ones, by serial number."""
    paths = [path, *glob(path.parent / EARLIER / path.stem, "*.pem")]
    return {one.serial_number: one for one in map(_read_certificate, paths)}


def _host_name(host: str) -> x509.GeneralName:
    if DNS_NAME.fullmatch(host.lower()):
        return x509.DNSName(host.lower())
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        raise ValueError(f"{host!r} is not an IP address or DNS name") from None


def _make_directory(path: Path) -> None:
    make_directory(path, DIRECTORY_MODE)
    if any(path.iterdir()):
        raise PkiError(f"{path} is not empty, and keys are never overwritten; name another")


# Each has a name of its own: TLS looks for an issuer by name, and takes the first of two.
def _make_authority(
    directory: Path, subject: x509.Name, key: ec.EllipticCurvePrivateKey, days: int
) -> CertificateInfo:
    certificate = (
        _builder(subject, subject, key.public_key(), days)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_usage(is_authority=True), critical=True)
        .add_extension(issuer_id(key), critical=False)
        .sign(key, hashes.SHA256())
    )
    _write(directory, CA, certificate, key)
    return _identity(directory / f"{CA}.pem", certificate)


def _builder(
    subject: x509.Name,
    issuer: x509.Name,
    key: ec.EllipticCurvePublicKey,
    days: int,
    at_most: dt.datetime | None = None,
) -> x509.CertificateBuilder:
    now = dt.datetime.now(dt.UTC)
    end = now + dt.timedelta(days=days)
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - CLOCK_SKEW)
        .not_valid_after(min(end, at_most) if at_most else end)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key), critical=False)
    )


def _usage(*, is_authority: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not is_authority,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=is_authority,
        crl_sign=is_authority,
        encipher_only=False,
        decipher_only=False,
    )


def _write(
    directory: Path, name: str, certificate: x509.Certificate, key: ec.EllipticCurvePrivateKey
) -> None:
    private = key.private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption(),
    )
    _create(directory / f"{name}.key", private, KEY_MODE)
    public = certificate.public_bytes(serialization.Encoding.PEM)
    _create(directory / f"{name}.pem", public, CERTIFICATE_MODE)


def _create(path: Path, content: bytes, mode: int) -> None:
    try:
        fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode)
    except FileExistsError:
        raise PkiError(f"{path} already exists, and keys are never overwritten") from None
    with os.fdopen(fd, "wb") as file:
        file.write(content)
        file.flush()
        os.fsync(fd)
    fsync_directory(path.parent)


def _authority(directory: Path) -> tuple[x509.Certificate, ec.EllipticCurvePrivateKey]:
    certificate = _read_certificate(directory / f"{CA}.pem")
    path = directory / f"{CA}.key"
    try:
        key = serialization.load_pem_private_key(path.read_bytes(), password=None)
    except (OSError, ValueError) as error:
        raise PkiError(f"{path} cannot be used: {error}") from error
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise PkiError(f"{path} is not an elliptic curve key; it was not made by `exctl pki init`")
    return certificate, key


def _read_certificate(path: Path) -> x509.Certificate:
    try:
        return x509.load_pem_x509_certificate(path.read_bytes())
    except FileNotFoundError:
        raise PkiError(f"there is no certificate {path}") from None
    except (OSError, ValueError) as error:
        raise PkiError(f"{path} cannot be read as a certificate: {error}") from error


def _revoked(directory: Path) -> list[x509.RevokedCertificate]:
    try:
        return revoked_in(directory)
    except (OSError, ValueError) as error:
        raise PkiError(f"{directory / CRL}.pem cannot be read as a list: {error}") from error


def _identity(
    path: Path, certificate: x509.Certificate, revoked: Sequence[x509.RevokedCertificate] = ()
) -> CertificateInfo:
    common = certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    names: list[str] = []
    is_authority = False
    for extension in certificate.extensions:
        if isinstance(extension.value, x509.SubjectAlternativeName):
            names = [str(name.value) for name in extension.value]
        elif isinstance(extension.value, x509.BasicConstraints):
            is_authority = extension.value.ca
    return CertificateInfo(
        path,
        str(common[0].value) if common else "",
        tuple(names),
        certificate.not_valid_after_utc,
        is_authority,
        any(row.serial_number == certificate.serial_number for row in revoked),
    )
