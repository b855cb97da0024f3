"""A fresh SoftHSM token, as a PKCS#11 device that we did not write."""

from __future__ import annotations

import os
import subprocess
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple
from unittest import mock
from urllib.parse import quote

from tests.conformance.judges import missing, program

MODULE = Path("/usr/lib/softhsm/libsofthsm2.so")


class Token(NamedTuple):
    pin_file: Path
    label: str = "lockstep"
    pin: str = "123456"

    def uri(self, key):
        """The RFC 7512 URI of the key with this label."""
        query = f"module-path={MODULE}&pin-source={quote(str(self.pin_file))}"
        return f"pkcs11:token={self.label};object={key}?{query}"

    def session(self):
        """A logged-in read-write session, for a `with` statement."""
        import pkcs11

        token = pkcs11.lib(str(MODULE)).get_token(token_label=self.label)
        return token.open(rw=True, user_pin=self.pin)


@contextmanager
def softhsm(directory):
    """An empty token in `directory`, visible to this process and its children."""
    import pkcs11

    if not MODULE.exists():
        missing("softhsm2 is not installed: see tests/conformance/needs")
    (directory / "tokens").mkdir(parents=True)
    config, token = directory / "softhsm2.conf", Token(directory / "pin")
    config.write_text(f"directories.tokendir = {directory / 'tokens'}\n")
    token.pin_file.write_text(f"{token.pin}\n")
    command = [program("softhsm2-util"), "--init-token", "--free", "--label", token.label]
    with mock.patch.dict(os.environ, SOFTHSM2_CONF=str(config)):
        pins = ["--pin", token.pin, "--so-pin", token.pin]
        subprocess.run([*command, *pins], check=True, capture_output=True)
        pkcs11.lib(str(MODULE)).reinitialize()  # it may have read another test's configuration
        yield token
