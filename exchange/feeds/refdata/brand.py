"""The operator's brand. Admins can write its records directly, so every reader checks them."""

from __future__ import annotations

import hashlib
import re
import unicodedata

import msgspec

from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import BRAND

KEY = "settings"

_URL = (
    r"https?://[\w\[][\w.:\]-]{0,200}([/?#][^\s<>\"\\]{0,300})?",
    "an address that starts with https://",
)
_COLOR = (r"#[0-9a-fA-F]{6}", "a colour such as #0b7a75")
_RULES = {
    "name": (r"[^<>]{1,60}", "one line of up to 60 characters, without < or >"),
    "issuer": (r"[^<>]{1,200}", "one line of up to 200 characters, without < or >"),
    "support_email": (r"[\w.+'-]{1,64}@[\w-]{1,63}(\.[\w-]{1,63}){1,5}", "a mail address"),
    "terms_url": _URL,
    "terms_revision": (r"[\w .-]{1,32}", "up to 32 letters, digits, spaces, dots or hyphens"),
    "privacy_url": _URL,
    "accent_color": _COLOR,
    "header_color": _COLOR,
    "logo": (r"[0-9a-f]{16}", "the digest of a logo"),
}


class Brand(msgspec.Struct, frozen=True, omit_defaults=True):
    """The operator's branding: name, colours, logo and legal links.

    An unset field is "". `issuer` is the firm behind the venue, and `logo` is a digest.
    """

    name: str = ""
    issuer: str = ""
    support_email: str = ""
    terms_url: str = ""
    terms_revision: str = ""
    privacy_url: str = ""
    accent_color: str = ""
    header_color: str = ""
    logo: str = ""

    @property
    def terms_version(self) -> str:
        """What a customer accepts. It changes with the address or the revision of the terms."""
        if not self.terms_url:
            return ""
        digest = hashlib.sha256(self.terms_url.encode()).hexdigest()[:8]
        return f"{self.terms_revision or 1}/{digest}"

    def problems(self) -> dict[str, str]:
        """Why values cannot be used, by key."""
        problems = {}
        for key, (pattern, expected) in _RULES.items():
            text = getattr(self, key)
            if text and not (re.fullmatch(pattern, text) and _is_line(text)):
                problems[key] = f"{text[:80]!r} must be {expected}"
        return problems

    def usable(self) -> Brand:
        """A copy without the invalid values."""
        return msgspec.structs.replace(self, **dict.fromkeys(self.problems(), ""))


def _is_line(text: str) -> bool:
    return not any(unicodedata.category(char) in {"Cc", "Cs", "Zl", "Zp"} for char in text)


def brand_of(records: Records) -> Brand:
    """The brand in force. An unreadable record raises the alarm and counts as no brand."""
    return (records.decoded_or(BRAND, KEY, Brand, None) or Brand()).usable()
