"""Check a logo, and keep it in records that are named after its digest."""

from __future__ import annotations

import hashlib
import io
import re
from collections.abc import Iterable
from typing import NamedTuple
from xml.parsers import expat

from exchange.model.store.record_store import VALUE_BYTES_MAX

LOGO_BYTES_MAX = 256 << 10
_SIGNATURES = {
    "image/png": rb"\x89PNG\r\n\x1a\n",
    "image/jpeg": rb"\xff\xd8\xff",
    "image/webp": rb"RIFF....WEBP",
}
_ACTIVE = frozenset({"script", "handler", "foreignobject", "a", "set", "animate"})
_EMBEDDED = re.compile(r"#|data:image/(png|jpeg|webp);")
_NO_IMAGE = "must be a PNG, JPEG, WebP or SVG image"


class Logo(NamedTuple):
    """A venue's logo: an image that was checked to have no script."""

    content: bytes
    media_type: str

    @property
    def digest(self) -> str:
        """Its name in the brand."""
        return hashlib.sha256(self.content).hexdigest()[:16]

    def records(self) -> dict[str, bytes]:
        """Its parts, by key."""
        return {
            f"{self.digest}/{start:08}": self.content[start : start + VALUE_BYTES_MAX]
            for start in range(0, len(self.content), VALUE_BYTES_MAX)
        }


def checked_logo(content: bytes) -> Logo:
    """Raises ValueError with the reason."""
    if len(content) > LOGO_BYTES_MAX:
        raise ValueError(f"is larger than {LOGO_BYTES_MAX >> 10} KiB; scale it down")
    for media_type, signature in _SIGNATURES.items():
        if re.match(signature, content, re.DOTALL):
            return Logo(content, media_type)
    _check_svg(content)
    return Logo(content, "image/svg+xml")


def stored_logo(digest: str, records: Iterable[tuple[str, bytes]]) -> Logo | None:
    """The logo with a digest, from records in key order; None if it is incomplete or unsafe."""
    try:
        logo = checked_logo(b"".join(part for key, part in records if key.startswith(f"{digest}/")))
    except ValueError:
        return None
    return logo if logo.digest == digest else None


def _check_svg(content: bytes) -> None:
    elements: list[str] = []

    def refuse(what: str) -> None:
        raise ValueError(f"has {what:.60}, which could run script; save it as plain SVG or as PNG")

    def start(element: str, attributes: dict[str, str]) -> None:
        elements.append(element)
        if elements[0] != "http://www.w3.org/2000/svg svg":
            raise ValueError(_NO_IMAGE)
        space, _, tag = element.lower().rpartition(" ")
        if tag in _ACTIVE or space.endswith("/xhtml"):
            refuse(f"the element {tag}")
        for attribute, value in attributes.items():
            name = attribute.lower().rpartition(" ")[2]
            if name.startswith("on") or (name == "href" and not _EMBEDDED.match(value)):
                refuse(f"the attribute {name}")

    parser = expat.ParserCreate(namespace_separator=" ")
    parser.StartElementHandler = start
    parser.EntityDeclHandler = lambda *_: refuse("an entity")
    parser.ProcessingInstructionHandler = lambda *_: refuse("a processing instruction")
    try:
        parser.ParseFile(io.BytesIO(content))
    except expat.ExpatError, LookupError:
        raise ValueError(_NO_IMAGE) from None
