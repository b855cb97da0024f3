"""A server takes a client's address and certificate from a node, and from nobody else."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from exchange.errors import ClientFault
from exchange.rpc.access.auth import PEER_KEY
from exchange.rpc.access.call_source import TOKEN_PERIOD_S, CallSource, CallSources

NODE_CERTIFICATE = {"x509_common_name": [b"node:n2"]}
CLIENT = CallSource({}, {"x509_common_name": [b"member:alice"]}, "ipv4:10.0.0.7:4000")


def forwarded(token, client=CLIENT):
    return SimpleNamespace(
        invocation_metadata=lambda: client.statement(token),
        peer=lambda: "ipv4:10.0.0.2:5000",
        auth_context=lambda: NODE_CERTIFICATE,
    )


def test_a_token_holds_for_one_period_after_its_successor_was_issued():
    now = SimpleNamespace(s=0.0)
    sources = CallSources(clock=lambda: now.s)
    first = sources.token()
    now.s += TOKEN_PERIOD_S
    assert sources.token() != first
    assert sources.of(forwarded(first)).metadata[PEER_KEY] == "10.0.0.7"
    now.s += TOKEN_PERIOD_S
    sources.token()
    for token in first, "", "é", CallSources().token():
        with pytest.raises(ClientFault, match="own nodes"):
            sources.of(forwarded(token))


def test_a_certificate_counts_only_where_the_port_asks_for_one():
    strict, lax = CallSources(needs_certificate=True), CallSources()
    assert strict.of(forwarded(strict.token())).auth_context == CLIENT.auth_context
    assert lax.of(forwarded(lax.token())).auth_context == {}
    with pytest.raises(ClientFault, match="requires a client certificate"):
        strict.of(forwarded(strict.token(), CLIENT._replace(auth_context={})))


def test_a_client_on_another_nodes_loopback_is_not_local():
    sources = CallSources()
    context = forwarded(sources.token(), CLIENT._replace(peer="ipv4:127.0.0.1:4000"))
    assert sources.of(context).metadata[PEER_KEY] == "10.0.0.2"
