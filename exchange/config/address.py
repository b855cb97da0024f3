"""Parse HOST:PORT settings."""

from __future__ import annotations

import ipaddress
import re

from exchange.errors import OperatorFault
from exchange.model.notation.ip_addresses import is_ip_address

PORT_MAX = 65_535


def parse_address(key: str, value: str) -> tuple[str, int]:
    """Host and port of `value`; OperatorFault naming `key` if it is not HOST:PORT."""
    if scheme := re.match(r"\w+://(?!/)", value):
        raise OperatorFault(f"{key} = {value!r} is not HOST:PORT; leave out {scheme[0]!r}")
    host, colon, port = value.rpartition(":")
    if not colon or not host or not port.isdecimal() or int(port) > PORT_MAX:
        raise OperatorFault(f"{key} = {value!r} is not HOST:PORT, for example 127.0.0.1:7001")
    return host.strip("[]"), int(port)


def listen_setting(value: str) -> str:
    """The usual spelling of an optional listener: "", "auto" or HOST:PORT. Else `value` itself."""
    word = value.strip().lower()
    if word in {"", "off", "none", "no", "false", "disabled"}:
        return ""
    if word == "auto":
        return word
    found = re.fullmatch(r"(?:tcp://)?([^/]+:\d+)/?", value.strip(), re.IGNORECASE)
    return found[1] if found else value


def share_a_port(one: tuple[str, int], other: tuple[str, int]) -> bool:
    """Whether one machine cannot listen on both. Host names are not resolved."""
    hosts = {"127.0.0.1" if host == "localhost" else host for host, _ in (one, other)}
    wildcards = {"::" if ":" in host else "0.0.0.0" for host in hosts}  # noqa: S104
    overlap = len(hosts) == 1 or (len(wildcards) == 1 and wildcards <= hosts)
    return overlap and one[1] == other[1] != 0


def join_address(host: str, port: int) -> str:
    """HOST:PORT as `parse_address` reads it; an address of IPv6 stands in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def is_loopback(host: str) -> bool:
    """Whether `host` can be reached from this machine only."""
    if host == "localhost":
        return True
    return is_ip_address(host) and ipaddress.ip_address(host).is_loopback
