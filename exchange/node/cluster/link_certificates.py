"""The certificates of the links between nodes, at the start and when they change.

From the files of `[cluster.tls]` to the identity that the links shake hands with. Links that are
open stay. Files that do not fit each other change nothing, and are an alarm.
"""

from __future__ import annotations

import time
from pathlib import Path
from typing import TYPE_CHECKING

from exchange.config.cluster_config import ClusterTls
from exchange.errors import OperatorFault
from exchange.rpc.access.tls.certificate_expiry import (
    EXPIRY_ALARM_S,
    CertificateExpiry,
    not_after_s,
    verified_certificate,
)
from exchange.rpc.access.tls.certificate_files import CertificateFiles
from exchange.rpc.access.tls.served_certificates import read_pem
from replication.links.identity import LinkIdentity, WiresOf, names_of
from replication.links.port import LinkError

if TYPE_CHECKING:
    from exchange.rpc.access.tls.revocation_lists import RevocationLists


class _UnusableFiles(OperatorFault, LinkError):
    """The replication links' certificate files cannot be used. A reload survives this error."""


class LinkCertificates:
    """Keeps the identity of a node's links at what its files say. Event loop thread only.

    Args:
        tls: names the files.
        name: of the node.
        wires_of: as `LinkIdentity` takes it.

    Raises:
        LinkError: the files cannot be used.
        OperatorFault: they are another node's, or the revocation lists cannot be used.

    Attributes:
        identity: for the links.
    """

    def __init__(self, tls: ClusterTls, name: str, wires_of: WiresOf | None = None) -> None:
        self._tls, self._wires_of = tls, wires_of
        self._name = name
        self._files = CertificateFiles("cluster.tls.cert", (tls.cert, tls.key, tls.ca), self._load)
        self._files.on_renewal = lambda found: self.identity.become(found[0])
        self.identity = self._files.value[0]
        self._lists: RevocationLists | None = None
        if tls.crl:
            from exchange.rpc.access.tls import revocation_lists as lists  # noqa: PLC0415 - takes 10 MB

            named = (
                lists.FileSetting("cluster.tls.crl", tls.crl),
                lists.FileSetting("cluster.tls.ca", tls.ca),
            )
            self._lists = lists.RevocationLists(*named)
            self.identity.why_refused = self._lists.why_refused

    def alarm(self, now_s: float) -> str:
        """Take over changed files; what is wrong with them or will be soon, "" = nothing."""
        if problem := self._files.problem(now_s):
            problem += (
                ". The links between nodes keep the previous files: put a certificate, its key "
                "and its authority there that fit each other"
            )
        revocations = ""
        if self._lists is not None:
            self._lists.renew()
            revocations = self._own_revocation(self._lists) or self._lists.alarm(now_s)
        return problem or expiry_alarm(self._files.ends.served_s, now_s) or revocations

    def _own_revocation(self, lists: RevocationLists) -> str:
        if not lists.why_refused(self._files.value[1]):
            return ""
        return (
            f"cluster.tls.cert = {self._tls.cert!r} was revoked, and the other nodes refuse this "
            "one: put a new certificate and its key there (`exctl pki issue`); the node reloads "
            "them"
        )

    def _load(self) -> tuple[tuple[LinkIdentity, bytes], CertificateExpiry]:
        try:
            found = _read(self._tls, self._name, self._wires_of)
        except LinkError as error:
            raise _UnusableFiles(str(error)) from error
        certificate = read_pem("cluster.tls.cert", self._tls.cert)
        return (found, certificate), CertificateExpiry(identity_end_s(found))


def identity_end_s(identity: LinkIdentity) -> float:
    """When its certificate or the authority of that ends, Unix time; 0.0 if it proves nothing now.

    Another authority beside its own may end: the others that it signed tell that themselves.
    """
    seen = verified_certificate(identity.server, identity.client)
    if not seen:
        return 0.0
    authorities = identity.client.get_ca_certs()
    own = [one for one in authorities if one["subject"] == seen["issuer"]]
    return min(not_after_s(seen), max(not_after_s(one) for one in own or authorities))


def expiry_alarm(ends_s: float, now_s: float) -> str:
    """What to tell of certificates that end at `ends_s`; "" while there is time."""
    if ends_s - now_s > EXPIRY_ALARM_S:
        return ""
    end = time.strftime("end on %Y-%m-%d", time.gmtime(ends_s)) if ends_s else "are not valid"
    return (
        f"the certificates of the links between nodes {end}, and without them the nodes cannot "
        "connect: make new ones (`exctl pki renew`) and put them in place of the old ones; the "
        "nodes reload them"
    )


def _read(tls: ClusterTls, name: str, wires_of: WiresOf | None) -> LinkIdentity:
    identity = LinkIdentity(Path(tls.cert), Path(tls.key), Path(tls.ca), wires_of)
    seen = verified_certificate(identity.server, identity.client)
    if seen and name not in (named := names_of(seen)):
        owner = ", ".join(sorted(named)) or "no node"
        raise OperatorFault(
            f"cluster.tls.cert {tls.cert} is the identity of {owner}, and this is {name}: no other "
            "node would let it in. Give it its own certificate and key"
        )
    return identity
