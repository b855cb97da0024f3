"""Identities are made once, readable by their owner only, and prove who is who over real TLS."""

from __future__ import annotations

import datetime as dt
import json
import socket
import ssl
import stat
import threading
from pathlib import Path
from typing import Any

import pytest

from cli.security.pki import MEMBER, NODE, OPERATOR, PkiError, init, issue, renew, revoke, show
from exchange.rpc.access.sealed_secrets import create_key_file
from tests.cli.conftest import run
from tests.waiting import TIMEOUT_S


def mode(path: Path) -> int:
    return stat.S_IMODE(path.stat().st_mode)


def context(kind: int, directory: Path, name: str, authority: Path) -> ssl.SSLContext:
    made = ssl.SSLContext(kind)
    made.check_hostname = False
    made.verify_mode = ssl.CERT_REQUIRED
    made.load_cert_chain(directory / f"{name}.pem", directory / f"{name}.key")
    made.load_verify_locations(authority)
    return made


def shake_hands(server: ssl.SSLContext, client: ssl.SSLContext) -> Any:
    """The client's certificate as the server sees it; the server's error if it refuses."""
    left, right = socket.socketpair()
    seen: list[Any] = []

    def serve() -> None:
        try:
            with server.wrap_socket(left, server_side=True) as link:
                link.recv(1)
                seen.append(link.getpeercert())
        except ssl.SSLError as error:
            seen.insert(0, error)  # the client may have noticed the closed socket first

    thread = threading.Thread(target=serve)
    thread.start()
    try:
        with client.wrap_socket(right) as link:
            link.sendall(b"x")
    except (ssl.SSLError, OSError) as error:
        seen.append(error)
    thread.join(TIMEOUT_S)
    return seen[0]


def test_nodes_prove_their_names_to_each_other(tmp_path: Path) -> None:
    init(tmp_path / "pki", ["n1", "n2"])
    pki = tmp_path / "pki"
    server = context(ssl.PROTOCOL_TLS_SERVER, pki, "n1", pki / "ca.pem")
    client = context(ssl.PROTOCOL_TLS_CLIENT, pki, "n2", pki / "ca.pem")
    assert ("URI", "node:n2") in shake_hands(server, client)["subjectAltName"]


def test_the_identity_of_another_cluster_is_refused(tmp_path: Path) -> None:
    ours, theirs = tmp_path / "ours", tmp_path / "theirs"
    init(ours, ["n1"])
    init(theirs, ["n2"])
    server = context(ssl.PROTOCOL_TLS_SERVER, ours, "n1", ours / "ca.pem")
    client = context(ssl.PROTOCOL_TLS_CLIENT, theirs, "n2", ours / "ca.pem")
    assert isinstance(shake_hands(server, client), ssl.SSLError)


def test_keys_are_readable_by_their_owner_only_and_never_written_over(tmp_path: Path) -> None:
    pki = tmp_path / "pki"
    init(pki, ["n1"])
    keys = sorted(path.name for path in pki.glob("*.key"))
    assert keys == ["ca.key", "n1.key", "operator.key"]
    assert {mode(path) for path in pki.glob("*.key")} == {0o600}
    assert mode(pki) == 0o700
    before = (pki / "n1.key").read_bytes()
    with pytest.raises(PkiError, match="is not empty"):
        init(pki, ["n1"])
    with pytest.raises(PkiError, match="already exists"):
        issue(pki, NODE, "n1")
    assert (pki / "n1.key").read_bytes() == before


@pytest.mark.parametrize("names", [["n1", "n1"], ["n1", "operator"], ["ca"], ["crl"]])
def test_names_that_collide_are_refused(tmp_path: Path, names: list[str]) -> None:
    with pytest.raises(PkiError, match="must differ"):
        init(tmp_path / "pki", names)


def test_roles_are_in_the_name_and_no_one_outlives_the_authority(tmp_path: Path) -> None:
    pki = tmp_path / "pki"
    init(pki, ["n1"], days=10)
    issue(pki, MEMBER, "alice", days=3000)
    found = {one.path.stem: one for one in show(pki)}
    assert next(iter(found)) == "ca"
    assert found["alice"].names == ("member:alice",)
    assert found["operator"].names == (f"{OPERATOR}:operator",)
    assert found["n1"].names == ("node:n1", "127.0.0.1")
    assert found["alice"].not_after == found["ca"].not_after
    assert [one.is_authority for one in found.values()].count(True) == 1
    late = dt.datetime.now(dt.UTC) + dt.timedelta(days=12)
    assert found["n1"].days_left(late) < 0


def test_renewed_identities_and_old_ones_trust_each_other(tmp_path: Path) -> None:
    """Nodes are started anew one after the other."""
    old, new = tmp_path / "old", tmp_path / "new"
    init(old, ["n1", "n2"], addresses=["10.0.0.1", "::1"], days=20)
    issue(old, MEMBER, "alice")
    renew(old, new)
    names = {one.path.name: one.names for one in show(old)}
    assert {one.path.name: one.names for one in show(new)} == names
    assert all(one.days_left(dt.datetime.now(dt.UTC)) > 800 for one in show(new))
    for ours, theirs in ((old, new), (new, old)):
        server = context(ssl.PROTOCOL_TLS_SERVER, ours, "n1", ours / "ca.pem")
        client = context(ssl.PROTOCOL_TLS_CLIENT, theirs, "n2", theirs / "ca.pem")
        assert ("URI", "node:n2") in shake_hands(server, client)["subjectAltName"]
    with pytest.raises(PkiError, match="not empty"):
        renew(old, new)


def test_revocation_covers_the_certificates_from_before_renewals(tmp_path: Path) -> None:
    first, second, third = folders = [tmp_path / name for name in "abc"]
    init(first, ["n1"], operators=["leaver", "stayer"])
    renew(first, second)
    renew(second, third)
    revoke(third, "leaver")
    server = context(ssl.PROTOCOL_TLS_SERVER, third, "n1", third / "ca.pem")
    server.load_verify_locations(third / "crl.pem")
    server.verify_flags |= ssl.VERIFY_CRL_CHECK_LEAF
    for pki in folders:
        stayer, leaver = (
            shake_hands(server, context(ssl.PROTOCOL_TLS_CLIENT, pki, name, pki / "ca.pem"))
            for name in ("stayer", "leaver")
        )
        assert ("URI", "operator:stayer") in stayer["subjectAltName"]
        assert "certificate revoked" in str(leaver)


def test_renewal_keeps_the_key_of_the_api_secrets(tmp_path: Path) -> None:
    """The new directory takes the place of the old one, where a local cluster keeps that key."""
    old, new = tmp_path / "old", tmp_path / "new"
    init(old, ["n1"])
    create_key_file(old / "secrets.key")
    renew(old, new)
    assert (new / "secrets.key").read_bytes() == (old / "secrets.key").read_bytes()
    assert mode(new / "secrets.key") == 0o600


def test_another_authority_is_trusted_beside_the_first_one(tmp_path: Path) -> None:
    """Both had one name, and TLS took the first of that name for the issuer."""
    old, new = tmp_path / "old", tmp_path / "new"
    both = tmp_path / "both.pem"
    for pki in (old, new):
        init(pki, ["n1", "n2"])
    both.write_bytes((old / "ca.pem").read_bytes() + (new / "ca.pem").read_bytes())
    for ours, theirs in ((old, new), (new, old)):
        server = context(ssl.PROTOCOL_TLS_SERVER, ours, "n1", both)
        client = context(ssl.PROTOCOL_TLS_CLIENT, theirs, "n2", both)
        assert ("URI", "node:n2") in shake_hands(server, client)["subjectAltName"]


def test_what_is_revoked_stands_in_the_list_and_stays_there(tmp_path: Path) -> None:
    """As OpenSSL reads the list; a renewal makes no new certificate of it."""
    pki, new = tmp_path / "pki", tmp_path / "new"
    init(pki, ["n1"])
    for name in ("alice", "bob"):
        issue(pki, MEMBER, name)
    server = context(ssl.PROTOCOL_TLS_SERVER, pki, "n1", pki / "ca.pem")
    server.load_verify_locations(pki / "crl.pem")
    server.verify_flags |= ssl.VERIFY_CRL_CHECK_LEAF
    alice = context(ssl.PROTOCOL_TLS_CLIENT, pki, "alice", pki / "ca.pem")
    assert ("URI", "member:alice") in shake_hands(server, alice)["subjectAltName"]

    assert revoke(pki, "alice").is_revoked
    renew(pki, new)

    for folder in (pki, new):
        server = context(ssl.PROTOCOL_TLS_SERVER, folder, "n1", folder / "ca.pem")
        server.load_verify_locations(folder / "crl.pem")
        server.verify_flags |= ssl.VERIFY_CRL_CHECK_LEAF
        assert "revoked" in str(shake_hands(server, alice))
        bob = context(ssl.PROTOCOL_TLS_CLIENT, folder, "bob", folder / "ca.pem")
        assert ("URI", "member:bob") in shake_hands(server, bob)["subjectAltName"]
    assert [one.path.stem for one in show(pki) if one.is_revoked] == ["alice"]
    assert "alice" not in {one.path.stem for one in show(new)}


def test_exctl_revokes(tmp_path: Path) -> None:
    pki = tmp_path / "pki"
    init(pki, ["n1"])
    issue(pki, MEMBER, "alice")
    done = run("-o", "json", "pki", "revoke", str(pki), "alice")
    assert (done.exit_code, "cluster.tls.crl for the links" in done.stderr) == (0, True)
    (row,) = json.loads(done.stdout)["identities"]
    assert (row["subject"], row["revoked"]) == ("member:alice", "yes")
    wrong = {"alice": "revoked already", "ca": "authority", "nix": "there is no certificate"}
    for name, told in wrong.items():
        result = run("pki", "revoke", str(pki), name)
        assert (result.exit_code, told in result.stderr) == (1, True)
    (pki / "crl.pem").write_text("nonsense", "utf-8")
    shown = run("pki", "show", str(pki))
    assert (shown.exit_code, "cannot be read as a list" in shown.stderr) == (1, True)


def test_exctl_makes_and_shows_them(tmp_path: Path) -> None:
    pki = tmp_path / "pki"
    made = run("pki", "init", str(pki), "--nodes", "a,b", "--days", "20")
    assert made.exit_code == 0, made.output
    assert "expires in 19 days; `exctl pki renew` reissues all of them" in made.stderr
    again = run("pki", "init", str(pki))
    assert (again.exit_code, "is not empty" in again.stderr) == (1, True)
    issued = run("pki", "issue", str(pki), "node", "c", "--address", "10.0.0.3")
    assert issued.exit_code == 0, issued.output
    shown = run("-o", "json", "pki", "show", str(pki))
    rows = {row["subject"]: row for row in json.loads(shown.stdout)["identities"]}
    assert set(rows) == {
        "lockstep cluster authority",
        "node:a",
        "node:b",
        "node:c",
        "operator:operator",
    }
    assert rows["node:c"]["names"] == "node:c 10.0.0.3"


@pytest.mark.parametrize(
    ("arguments", "code", "told"),
    [
        (("init", "{dir}", "--nodes", "N 1"), 2, "must be 1 to 32"),
        (("show", "{dir}"), 1, "has no certificates"),
        (("issue", "{dir}", "node", "n1"), 1, "there is no certificate"),
        (("init", "{dir}", "--address", "no where"), 2, "no where"),
    ],
)
def test_what_is_wrong_is_named(
    tmp_path: Path, arguments: tuple[str, ...], code: int, told: str
) -> None:
    result = run("pki", *(one.format(dir=tmp_path / "d") for one in arguments))
    assert result.exit_code == code, result.output
    assert told in result.stderr


def test_a_file_that_is_no_certificate_is_named(tmp_path: Path) -> None:
    (tmp_path / "n1.pem").write_text("nonsense", "utf-8")
    with pytest.raises(PkiError, match=r"n1\.pem cannot be read as a certificate"):
        show(tmp_path)
