"""The mail server of a new venue, from `exchange init --smtp`."""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote, urlsplit

import msgspec

from exchange.errors import OperatorFault
from exchange.files.text import read_secret
from exchange.services.runtime.outbound.mail import Address

PASSWORD_FILE = "smtp.password"  # noqa: S105 - a file name
_TLS_PORT = 465
_SCHEMES = {"smtp": ("starttls", 587), "smtps": ("tls", _TLS_PORT)}


class MailServer(NamedTuple):
    """The `identity.smtp` table of a new venue's services, and the password that it names."""

    settings: dict[str, object]
    password: str

    @classmethod
    def parse(cls, url: str, sender: str, password_file: Path | None) -> MailServer:
        """From the options of `exchange init`. Raises OperatorFault."""
        try:
            parts = urlsplit(url if "://" in url else f"smtp://{url}")
            port = parts.port
        except ValueError:
            raise OperatorFault("--smtp must be smtp://[USER@]HOST[:PORT]") from None
        if parts.password is not None:
            raise OperatorFault("--smtp takes no password; name a file with --smtp-password")
        if parts.scheme not in _SCHEMES or not parts.hostname:
            raise OperatorFault(f"--smtp {url!r} must be smtp://[USER@]HOST[:PORT], or smtps://")
        if bool(parts.username) != bool(password_file):
            raise OperatorFault("--smtp-password and a user in --smtp go together")
        _check_sender(sender)
        is_implicit_tls = "://" not in url and port == _TLS_PORT
        security, usual_port = _SCHEMES["smtps" if is_implicit_tls else parts.scheme]
        settings: dict[str, object] = {
            "host": parts.hostname,
            "port": port or usual_port,
            "security": security,
            "sender": sender,
        }
        if parts.username and password_file:
            settings |= {"user": unquote(parts.username), "password_file": PASSWORD_FILE}
            return cls(settings, read_secret(password_file))
        return cls(settings, "")


def _check_sender(sender: str) -> None:
    try:
        msgspec.convert(sender, Address)
    except msgspec.ValidationError:
        raise OperatorFault(
            f"the sender {sender!r} is not a plain mail address; "
            "give one such as --mail-from support@example.com"
        ) from None
