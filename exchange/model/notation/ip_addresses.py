"""Distinguish IP addresses from host names."""

from __future__ import annotations

import ipaddress


def is_ip_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True
