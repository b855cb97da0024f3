"""The stored form of log entries and index records: checksummed, or encrypted."""

from __future__ import annotations

from storage.encryption.cipher import Cipher
from storage.format import (
    DIGEST_BYTES,
    corruption,
    decode_log_record,
    encode_log_record,
    seal,
    seal_short,
    u64_key,
    unseal,
)


class PlainRecords:
    """The codec of unencrypted stored records, which are checksummed as in `storage.format`."""

    seal = staticmethod(seal)
    seal_short = staticmethod(seal_short)
    unseal = staticmethod(unseal)
    encode_log = staticmethod(encode_log_record)
    decode_log = staticmethod(decode_log_record)


class EncryptedRecords:
    """Encrypted record codec. The GCM tag covers database and key and replaces the checksum."""

    def __init__(self, cipher: Cipher) -> None:
        self._cipher = cipher

    def seal(self, database: str, key: bytes, *body: bytes) -> bytes:
        """Encrypt the concatenated `body` parts, bound to `database` and `key`."""
        return self._cipher.encrypt(b"".join(body), database.encode() + b"\0" + key)

    seal_short = seal

    def unseal(self, database: str, key: bytes, record: bytes, *, file: str, name: str) -> bytes:
        """Authenticate and decrypt a record. Raises CorruptionError citing `file` and `name`."""
        body = self._cipher.decrypt(record, database.encode() + b"\0" + key)
        if body is None:
            raise corruption(file, database, name, "the encrypted record fails authentication")
        return body

    def encode_log(self, log_index: int, chain_digest: bytes, entry: bytes) -> bytes:
        """Encrypt a log entry and its chain digest, bound to `log_index`."""
        return self.seal("log", u64_key(log_index), chain_digest, entry)

    def decode_log(self, record: bytes, log_index: int, file: str) -> tuple[bytes, bytes]:
        """Decrypt a log record into (chain digest, entry). Raises CorruptionError."""
        body = self.unseal("log", u64_key(log_index), record, file=file, name=f"index {log_index}")
        return body[:DIGEST_BYTES], body[DIGEST_BYTES:]
