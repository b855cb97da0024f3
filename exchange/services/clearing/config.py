"""The `[clearing]` table of services.toml. Market rules are set with `exctl clearing configure`."""

from __future__ import annotations

from typing import Annotated

import msgspec

from exchange.services.runtime.outbound.mail import Address, Smtp


class Recipient(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Where a member's confirmations and margin calls go.

    Attributes:
        member: the member that the notices are about.
        email: one address.
        webhook: an https URL.
        secret_file: holds the key that signs the webhooks.
    """

    member: str
    email: Address = ""
    webhook: str = ""
    secret_file: str = ""


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of the clearing and settlement service.

    Attributes:
        database: a PostgreSQL URL; empty = SQLite in the service's directory.
        smtp: the mail server.
        notify: recipients of notices.
        option_marks_s: supply model prices of options to the engine this often; 0 = never.
        sandbox: allow `exctl clearing advance`, which moves the business date on for good.
        font: the family in which PDFs are set; by default Noto Sans or DejaVu Sans, if installed.
        font_dirs: folders with TrueType or OpenType fonts, in addition to the system's.
        statement_note: text at the end of every PDF, such as the disclosures that the law requires.
    """

    database: str = ""
    smtp: Smtp = Smtp()
    notify: tuple[Recipient, ...] = ()
    option_marks_s: Annotated[float, msgspec.Meta(ge=0, le=86_400)] = 0
    sandbox: bool = False
    font: str = ""
    font_dirs: tuple[str, ...] = ()
    statement_note: Annotated[str, msgspec.Meta(max_length=10_000)] = ""
