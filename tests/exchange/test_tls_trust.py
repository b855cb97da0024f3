"""A certificate without key identifiers and key usage, as release 0.1.0 issued them."""

from __future__ import annotations

import ssl
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from exchange.rpc.access.tls.certificate_expiry import shake_hands
from exchange.tls_trust import client_context

PEM = serialization.Encoding.PEM


def certificate(name, key, authority_key, extension):
    now = datetime.now(UTC)
    builder = x509.CertificateBuilder(
        x509.Name.from_rfc4514_string("CN=authority"),
        x509.Name.from_rfc4514_string(f"CN={name}"),
        key.public_key(),
        x509.random_serial_number(),
        now - timedelta(days=1),
        now + timedelta(days=1),
    )
    builder = builder.add_extension(extension, critical=True)
    return builder.sign(authority_key, hashes.SHA256()).public_bytes(PEM)


def test_a_plain_certificate_is_trusted_for_its_name_and_authority_only(tmp_path):
    authority_key, key = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
    is_authority = x509.BasicConstraints(ca=True, path_length=None)
    authority = certificate("authority", authority_key, authority_key, is_authority).decode()
    names = x509.SubjectAlternativeName([x509.DNSName("n1")])
    private = key.private_bytes(
        PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    own = certificate("n1", key, authority_key, names)
    (tmp_path / "n1.pem").write_bytes(own + private)
    serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    serving.load_cert_chain(tmp_path / "n1.pem")

    client, _ = shake_hands(serving, client_context(cadata=authority), "n1")

    assert client.getpeercert()["subjectAltName"] == (("DNS", "n1"),)
    for asking, name in (
        (ssl.create_default_context(cadata=authority), "n1"),
        (client_context(cadata=authority), "n2"),
        (client_context(), "n1"),
        (client_context(cadata=own.decode()), "n1"),  # a chain must end at a root
    ):
        with pytest.raises(ssl.SSLCertVerificationError):
            shake_hands(serving, asking, name)
