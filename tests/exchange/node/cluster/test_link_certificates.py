"""What a node tells of the identities on its links, and takes over while it runs."""

from __future__ import annotations

import shutil
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from cli.security import pki
from exchange.config.cluster_config import ClusterTls
from exchange.node.cluster.link_certificates import (
    LinkCertificates,
    expiry_alarm,
    identity_end_s,
)
from exchange.rpc.access.tls.certificate_expiry import EXPIRY_ALARM_S
from replication.links.identity import LinkIdentity, WiresOf
from tests.clock import Clock
from tests.replication.link_desk import TRANSPORTS, Node, Pki, settings_of

NOW_S = 1_800_000_000.0  # 2027-01-15
DAY_S = 86_400


@pytest.mark.parametrize(
    ("ends_s", "told"),
    [
        (NOW_S + EXPIRY_ALARM_S + 1, ""),
        (NOW_S + EXPIRY_ALARM_S, "end on 2027-02-14"),
        (NOW_S - 1, "end on 2027-01-15"),
        (0.0, "are not valid"),
    ],
)
def test_the_end_of_the_certificates_is_told_a_month_before(ends_s: float, told: str) -> None:
    text = expiry_alarm(ends_s, NOW_S)
    assert told in text
    assert bool(text) == bool(told)


def test_the_end_of_an_identity_is_read_as_its_peers_will_see_it(tmp_path: Path) -> None:
    identity = Pki(tmp_path).identity("n1")
    assert 1.9 * DAY_S < identity_end_s(identity) - time.time() <= 2 * DAY_S


def test_another_authority_that_ends_is_no_concern_of_this_node(tmp_path: Path) -> None:
    """While one authority follows another, both are in the file."""
    pki.init(tmp_path / "old", ["n1"], days=3)
    pki.init(tmp_path / "new", ["n1"], days=100)
    for folder, days in ((tmp_path / "old", 3), (tmp_path / "new", 100)):
        both = tmp_path / "both.pem"
        both.write_bytes(
            b"".join((tmp_path / one / "ca.pem").read_bytes() for one in ("old", "new"))
        )
        identity = LinkIdentity(folder / "n1.pem", folder / "n1.key", both)
        assert days - 1 < (identity_end_s(identity) - time.time()) / DAY_S <= days


class Linked:
    """A node with links, and the files that they use."""

    def __init__(
        self, folder: Path, name: str, peers: dict[str, int], wires_of: WiresOf | None
    ) -> None:
        self.name = name
        self.folder = folder / name
        self.folder.mkdir()
        self.take(folder / "old")
        self.trust(folder / "old")
        self.revoke(folder / "old")
        self.tls = ClusterTls(*(str(self.folder / file) for file in ("pem", "key", "ca", "crl")))
        self.certificates = LinkCertificates(self.tls, name, wires_of)
        self.node = Node(settings_of(name, peers, self.certificates.identity))
        self.node.start()

    def take(self, source: Path, name: str = "") -> None:
        """Put certificate and key there."""
        for kind in ("pem", "key"):
            shutil.copyfile(source / f"{name or self.name}.{kind}", self.folder / kind)

    def trust(self, *sources: Path) -> None:
        """Put the authorities of these folders there."""
        (self.folder / "ca").write_bytes(b"".join((one / "ca.pem").read_bytes() for one in sources))

    def revoke(self, *sources: Path) -> None:
        """Put the revocation lists of these folders there."""
        lists = b"".join((one / "crl.pem").read_bytes() for one in sources)
        (self.folder / "crl").write_bytes(lists)

    def look(self) -> str:
        """Two looks; what the node says."""
        self.certificates.alarm(time.time())
        return self.certificates.alarm(time.time())


@pytest.fixture(params=TRANSPORTS)
def wires_of(request: pytest.FixtureRequest) -> WiresOf | None:
    return request.param


@pytest.fixture
def linked(
    tmp_path: Path, wires_of: WiresOf | None, link_clock: Clock
) -> Iterator[tuple[Linked, Linked]]:
    """n1, which dials n2."""
    for name in ("old", "new"):
        pki.init(tmp_path / name, ["n1", "n2"])
    n2 = Linked(tmp_path, "n2", {"n1": 1}, wires_of)
    n1 = Linked(tmp_path, "n1", {"n2": n2.node.endpoint.port}, wires_of)
    yield n1, n2
    for one in (n1, n2):
        one.node.endpoint.stop()


def _shake_hands_again(n1: Linked) -> None:
    heard = n1.node.heard
    heard.wait(lambda: len(heard.ups()) > len(heard.downs()))
    before = len(heard.ups())
    n1.node.links._peers["n2"].close("test")  # noqa: SLF001 - as a network that breaks
    heard.wait(lambda: len(heard.ups()) > before)


def test_an_authority_follows_another_without_a_restart(
    linked: tuple[Linked, Linked], tmp_path: Path
) -> None:
    """Both are trusted, then each node has a certificate of the new one, then the old one goes."""
    old, new = tmp_path / "old", tmp_path / "new"

    def both_count(one: Linked) -> None:
        one.trust(old, new)
        one.revoke(old, new)

    def own_is_new(one: Linked) -> None:
        one.take(new)

    def new_counts(one: Linked) -> None:
        one.trust(new)
        one.revoke(new)

    for step in (both_count, own_is_new, new_counts):
        for one in linked:
            step(one)
            assert one.look() == ""
            _shake_hands_again(linked[0])

    n1, n2 = linked
    n1.node.endpoint.stop()
    both = tmp_path / "both.pem"
    both.write_bytes((old / "ca.pem").read_bytes() + (new / "ca.pem").read_bytes())
    thief = LinkIdentity(old / "n1.pem", old / "n1.key", both)
    late = Node(settings_of("n1", {"n2": n2.node.endpoint.port}, thief))
    late.start()
    try:
        late.wait_problem("n2", "unknown ca")
    finally:
        late.endpoint.stop()


def test_a_node_whose_certificate_was_revoked_is_cut_off_until_it_has_another(
    linked: tuple[Linked, Linked], tmp_path: Path
) -> None:
    n1, n2 = linked
    old = tmp_path / "old"
    pki.revoke(old, "n2")
    for name in ("n2.pem", "n2.key"):
        (old / name).unlink()
    pki.issue(old, pki.NODE, "n2")
    heard = n1.node.heard
    heard.wait(lambda: len(heard.ups()) == 1)

    n1.revoke(old)
    assert n1.look() == ""
    heard.wait(lambda: "revoked" in "".join(heard.downs()))
    n1.node.wait_problem("n2", "n2: this certificate was revoked")
    assert len(heard.ups()) == 1
    n2.revoke(old)
    assert "was revoked, and the other nodes refuse this one" in n2.look()

    n2.take(old)
    assert n2.look() == ""
    heard.wait(lambda: len(heard.ups()) == 2)


def test_a_revocation_list_that_was_not_renewed_is_an_alarm_and_no_link_ends(
    linked: tuple[Linked, Linked], tmp_path: Path
) -> None:
    pki.init(tmp_path / "short", ["n1", "n2"], days=3)
    pki.renew(tmp_path / "short", tmp_path / "long")
    for one in linked:
        one.take(tmp_path / "long")
        one.trust(tmp_path / "long")
        one.revoke(tmp_path / "short")
        assert one.look() == ""
    n1, _ = linked
    assert "should have been renewed" in n1.certificates.alarm(time.time() + 4 * DAY_S)
    _shake_hands_again(n1)


def test_nodes_whose_certificates_have_ended_meet_again_without_a_restart(
    tmp_path: Path, wires_of: WiresOf | None
) -> None:
    pki.init(tmp_path / "old", ["n1", "n2"], days=0)
    n2 = Linked(tmp_path, "n2", {"n1": 1}, wires_of)
    n1 = Linked(tmp_path, "n1", {"n2": n2.node.endpoint.port}, wires_of)
    try:
        n1.node.wait_problem("n2", "expired")
        pki.renew(tmp_path / "old", tmp_path / "new")
        for one in (n1, n2):
            assert "are not valid" in one.look()
            one.take(tmp_path / "new")
            one.trust(tmp_path / "new")
            one.revoke(tmp_path / "new")
            assert one.look() == ""
        n1.node.heard.wait(lambda: bool(n1.node.heard.ups()))
    finally:
        for one in (n1, n2):
            one.node.endpoint.stop()


@pytest.mark.parametrize(
    ("spoil", "told"),
    [
        (lambda one, new: shutil.copyfile(new / "n1.pem", one.folder / "pem"), "cannot be used"),
        (lambda one, new: one.take(new), "of no authority in"),
        (lambda one, new: one.take(new.with_name("old"), "n2"), "is the identity of n2"),
        (lambda one, _new: (one.folder / "ca").unlink(), "cannot be used"),
    ],
)
def test_files_that_do_not_fit_change_nothing_and_are_an_alarm(
    linked: tuple[Linked, Linked],
    tmp_path: Path,
    spoil: Callable[[Linked, Path], None],
    told: str,
) -> None:
    n1, _ = linked
    spoil(n1, tmp_path / "new")

    assert told in n1.look()
    _shake_hands_again(n1)

    n1.take(tmp_path / "old")
    n1.trust(tmp_path / "old")
    assert n1.look() == ""
