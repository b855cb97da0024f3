"""Sends one mail over SMTP."""

from __future__ import annotations

import base64
import smtplib
from collections.abc import Callable
from email.message import EmailMessage
from email.utils import formatdate
from pathlib import Path
from typing import Annotated, Literal, NamedTuple

import msgspec

from exchange.files.text import read_secret
from exchange.redaction import conceal
from exchange.tls_trust import client_context

TIMEOUT_S = 20
_AUTHENTICATED, _CHALLENGE = 235, 334

Address = Annotated[str, msgspec.Meta(pattern=r"\A([A-Za-z0-9._%+'=-]+@[A-Za-z0-9.-]+)?\Z")]


class Smtp(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The settings of an SMTP mail server.

    Attributes:
        host: its name or address.
        port: its port.
        security: starttls, tls, or none, which is allowed on loopback only.
        sender: the From address.
        user: the login, if the server needs one.
        password_file: holds that login's password.
        ca_file: certificates to trust instead of the system's.
    """

    host: str = ""
    port: Annotated[int, msgspec.Meta(ge=1, le=65535)] = 587
    security: Literal["starttls", "tls", "none"] = "starttls"
    sender: Address = ""
    user: str = ""
    password_file: str = ""
    ca_file: str = ""


class Mail(NamedTuple):
    """A plain text mail. Receivers recognise a repeat by its `id`."""

    id: str
    to: str
    subject: str
    text: str


def send_mail(smtp: Smtp, path: Callable[[str], Path], mail: Mail) -> None:
    """Blocks. `path` resolves configured files. Raises OSError or OperatorFault."""
    message = EmailMessage()
    # The library would decode an RFC 2047 word, which can hide a line break.
    message["Subject"] = " ".join(mail.subject.split()).replace("=?", "= ?")
    message["From"], message["To"], message["Date"] = smtp.sender, mail.to, formatdate()
    message["Message-ID"] = f"<{mail.id}.{smtp.sender}>"
    message.set_content(mail.text)
    ca_file = path(smtp.ca_file) if smtp.ca_file else None
    tls = None if smtp.security == "none" else client_context(cafile=ca_file)
    password = smtp.password_file and read_secret(path(smtp.password_file))
    name = smtp.sender.partition("@")[2]
    server = (
        smtplib.SMTP_SSL(smtp.host, smtp.port, name, timeout=TIMEOUT_S, context=tls)
        if smtp.security == "tls"
        else smtplib.SMTP(smtp.host, smtp.port, name, timeout=TIMEOUT_S)
    )
    with server:
        if smtp.security == "starttls":
            server.starttls(context=tls)
        if smtp.user:
            _log_in(server, smtp.user, password)
        server.send_message(message)


def _log_in(server: smtplib.SMTP, user: str, password: str) -> None:
    """Smtplib encodes credentials as ASCII, but SASL takes UTF-8 (RFC 4616)."""
    if (user + password).isascii():
        server.login(user, password)
        return
    server.ehlo_or_helo_if_needed()
    offered = server.esmtp_features.get("auth", "").upper().split()
    if "PLAIN" in offered:
        mechanism, answers = "PLAIN", [f"\0{user}\0{password}"]
    elif "LOGIN" in offered:
        mechanism, answers = "LOGIN", [user, password]
    else:
        raise smtplib.SMTPNotSupportedError("the mail server offers neither AUTH PLAIN nor LOGIN")
    encoded = [base64.b64encode(answer.encode()).decode() for answer in answers]
    conceal(encoded[-1])
    code, reply = server.docmd("AUTH", mechanism)
    while code == _CHALLENGE and encoded:
        code, reply = server.docmd(encoded.pop(0))
    if code != _AUTHENTICATED:
        raise smtplib.SMTPAuthenticationError(code, reply)
