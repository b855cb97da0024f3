"""The services' configuration of a new `--demo` exchange. Its edition supplies the rest."""

from __future__ import annotations

import json
import secrets
from pathlib import Path

from cli.local.local_exchange import CONFIG_FILE
from storage.durable import PRIVATE, write_durably

RETAIL = "retail"
"""The member that holds the accounts of those who sign up."""

PERSONAL_KEY_FILE = "personal.key"
DEMO_SERVICES = """\
# Written by `exchange up --demo`. See docs/reference/configuration.md.
[funding]
sandbox = true

[itch]
# An ITCH message holds at most 42.9 coins.
exclude = ["ETH-*"]
"""
SIGN_UP = f"""
[identity]
mailbox = true  # mail is shown in the console, to anybody on this machine
sub_accounts_max = 5

[identity.sign_up]
member = "{RETAIL}"
kyc = false
"""


def write_demo_settings(data: Path, *, sign_up: bool) -> None:
    """Write services.toml, and for sign-up the key of its personal data."""
    text = DEMO_SERVICES
    if sign_up:
        write_durably(key := data / PERSONAL_KEY_FILE, secrets.token_hex(32).encode(), PRIVATE)
        path = json.dumps(str(key.resolve()), ensure_ascii=False)  # a restored copy finds it too
        text = f"personal_data_key_file = {path}\n\n{text}{SIGN_UP}"
    write_durably(data / CONFIG_FILE, text.encode())
