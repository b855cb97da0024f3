"""The audit trail's signing keys in PostgreSQL, encrypted under the personal-data key."""

from __future__ import annotations

from pathlib import Path

import sqlalchemy as sa

from exchange.errors import OperatorFault
from exchange.model.versions.stored_format import decode_stored
from exchange.services.audit.keyring import KEY_FILE, Keyring
from exchange.services.audit.schema import TIP
from exchange.services.audit.trail import TrailTip
from exchange.services.runtime.personal_data import Sealer
from exchange.services.runtime.state.shared_files import read_shared, write_shared
from storage.presence import exists

SERVICE = "audit"


class SharedKeyring(Keyring):
    """A keyring that is stored with the trail, in the transaction that first signs with it."""

    def __init__(self, path: Path, pkcs11: str, content: bytes, sealer: Sealer) -> None:
        super().__init__(path, pkcs11, content)
        self.place, self._sealer = f"the keys in the database or in {path}", sealer

    def refresh_file(self) -> None:
        """Bring an imported key file up to date, which also removes its retired private keys."""
        if exists(self.path) and self.succeeds(Keyring(self.path)):
            self.write_file(self.content)

    def _store(self, content: bytes, db: sa.Connection | None) -> None:
        if db is None:
            raise TypeError("shared keys change only in a transaction")
        write_shared(db, SERVICE, KEY_FILE, self._sealer.seal(content))


def open_keyring(
    db: sa.Connection, path: Path, pkcs11: str, sealer: Sealer, *, shares: bool
) -> Keyring:
    """The keys of a trail on PostgreSQL. They move into the database if it `shares`, else out.

    Verify the trail in the same transaction, so that the keys of another are never imported.
    """
    sealed = read_shared(db, SERVICE, KEY_FILE)
    in_file = Keyring(path, pkcs11)
    in_database = Keyring(path, pkcs11, sealer.open(sealed, "the audit trail's signing keys"))
    # A release that knows only the file may have rotated the keys since their import.
    is_file_needed = not sealed or (_has_signed(db, in_file) and not _has_signed(db, in_database))
    chosen = in_file if is_file_needed else in_database
    if shares:
        if chosen.public and (resealed := sealer.seal(chosen.content)) != sealed:
            write_shared(db, SERVICE, KEY_FILE, resealed)
        return SharedKeyring(path, pkcs11, chosen.content, sealer)
    if chosen.public != in_file.public:
        if not chosen.succeeds(in_file):
            raise OperatorFault(f"{path} has other keys than the trail's; move it away")
        chosen.write_file(chosen.content)
    write_shared(db, SERVICE, KEY_FILE, b"")
    return chosen


def _has_signed(db: sa.Connection, keyring: Keyring) -> bool:
    """Whether the stored head is by one of these keys."""
    state = db.scalar(TIP.select())
    if state is None:
        return False
    head = decode_stored("a row of audit_tip", state, TrailTip).head
    return any(key.key_id == head.key_id for key in keyring.public)
