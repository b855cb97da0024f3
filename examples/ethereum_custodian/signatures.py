"""Signs callbacks and verifies instructions."""

from __future__ import annotations

import base64
import hmac
import re
import time
import uuid
from email.message import Message

from .settings import Fault

TOLERANCE_S, KEY_BYTES_MIN = 300, 16


class Secret:
    """The secret shared with the venue."""

    def __init__(self, text: str) -> None:
        self._key = text.strip().encode()
        if self._key.startswith(b"whsec_"):
            self._key = base64.b64decode(self._key.removeprefix(b"whsec_") + b"==")
        if len(self._key) < KEY_BYTES_MIN:
            raise Fault(f"the secret needs at least {KEY_BYTES_MIN} bytes")

    def headers(self, body: bytes) -> dict[str, str]:
        """The headers of a callback."""
        key, at = uuid.uuid4().hex, str(int(time.time()))
        signature = self._signature(key, at, body).decode()
        return {"webhook-id": key, "webhook-timestamp": at, "webhook-signature": signature}

    def has_signed(self, headers: Message, body: bytes) -> bool:
        """Whether an instruction is the venue's, and recent."""
        key, at, given = (headers.get(f"webhook-{x}", "") for x in ("id", "timestamp", "signature"))
        if not re.fullmatch("[0-9]{1,12}", at) or abs(time.time() - int(at)) > TOLERANCE_S:
            return False
        return hmac.compare_digest(given.encode(), self._signature(key, at, body))

    def _signature(self, key: str, at: str, body: bytes) -> bytes:
        mac = hmac.digest(self._key, f"{key}.{at}.".encode() + body, "sha256")
        return b"v1," + base64.b64encode(mac)
