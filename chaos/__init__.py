"""Fault injection: process, network, disk and clock faults against running nodes.

Starts and loads nodes, injects faults, and checks the clients' history against the journal. Traffic
never leaves the machine.
"""

from __future__ import annotations

from storage.aliases import keep_released_paths

keep_released_paths(__name__)
