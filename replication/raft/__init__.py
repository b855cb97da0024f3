"""The cluster's consensus register on Raft: pysyncobj behind our own journal and transport."""

from __future__ import annotations

import importlib
import socket

# pysyncobj 0.3.17 replaces `socket.inet_ntop`, on every system, by one that works on Windows alone.
_inet_ntop = socket.inet_ntop
importlib.import_module("pysyncobj")
socket.inet_ntop = _inet_ntop
