"""Encryption at rest: migration, rotation, wrong keys, nonces and tampering."""

from __future__ import annotations

import base64
import itertools
import os
import shutil
from pathlib import Path

import pytest

from storage.archive import archive_log, scan_all
from storage.data_directory import DataDirectory
from storage.encryption import cipher as ciphers
from storage.encryption.files import decrypted, encrypted
from storage.encryption.keyring import KEY_VARIABLE, load_cipher, new_cipher
from storage.encryption.master_key import FileKey
from storage.encryption.rewrite import encrypt_directory, rotate_keys
from storage.errors import CorruptionError, EncryptionError
from storage.segment import read_segment
from storage.verify import verify


@pytest.fixture
def keys(tmp_path):
    made = [FileKey(str(tmp_path / name)) for name in ("one.key", "two.key")]
    for key in made:
        key.generate()
    return [key.source for key in made]


@pytest.fixture
def data(sound, tmp_path):
    path = shutil.copytree(sound, tmp_path / "data")
    with DataDirectory.open(path, create=False) as opened:
        list(archive_log(opened, 50))
    return path


def content(path, key=""):
    with DataDirectory.open(path, create=False, key=key) as data:
        return (
            list(scan_all(data.journal, data.archive_path, 1, data.journal.last_index + 1)),
            data.snapshots.read(200),
            data.events.read_from(1, 1 << 20),
            data.events.scan_index(b"", limit=100),
            data.meta.items(),
            [read_segment(file) for file in data.quarantine_path.iterdir()],
        )


def files(path):
    return {one: one.read_bytes() for one in path.rglob("*") if one.is_file()}


def readable(path):
    everything = b"".join(files(path).values())
    texts = (b"<entry ", b"<first chunk>", b"<batch ", b"<value ", b"to be removed")
    return [text for text in texts if text in everything]


def test_migration_keeps_the_content_and_leaves_no_plaintext(data, keys):
    before = content(data)
    assert len(readable(data)) == 5
    with pytest.raises(EncryptionError, match="NOT_ENCRYPTED"):
        content(data, keys[0])
    encrypt_directory(data, keys[0])
    assert content(data) == before
    assert readable(data) == []
    assert verify(data).ok


def test_a_migration_interrupted_at_any_rename_can_be_finished(data, keys, tmp_path, monkeypatch):
    before, rename = content(data), Path.rename
    for stop in itertools.count():
        copy = shutil.copytree(data, tmp_path / f"copy-{stop}")
        left = iter(range(stop))

        def failing(path, target, left=left):
            if next(left, None) is None:
                raise InterruptedError
            return rename(path, target)

        with monkeypatch.context() as patch:
            patch.setattr(Path, "rename", failing)
            try:
                encrypt_directory(copy, keys[0])
            except InterruptedError:
                pass
            else:
                break
        if (copy / "rewrite.ready").exists():
            with pytest.raises(EncryptionError, match="interrupted"):
                content(copy)
        else:
            assert content(copy) == before
        encrypt_directory(copy, keys[0])
        assert (content(copy), readable(copy)) == (before, [])
    assert stop > 10


def test_a_wrong_or_missing_key_is_named_and_changes_nothing(data, keys, monkeypatch):
    encrypt_directory(data, keys[0])
    before = files(data)
    with pytest.raises(EncryptionError, match=r"WRONG_KEY.*two\.key"):
        content(data, keys[1])
    with pytest.raises(EncryptionError, match=r"KEY_UNAVAILABLE.*absent"):
        content(data, keys[1] + "absent")
    monkeypatch.setenv(KEY_VARIABLE, keys[1])
    with pytest.raises(EncryptionError, match="WRONG_KEY"):
        verify(data)
    assert files(data) == before


@pytest.mark.parametrize("rewrite", [False, True])
def test_after_rotation_only_the_new_key_opens_everything(data, keys, rewrite):
    before = content(data)
    encrypt_directory(data, keys[0])
    rotate_keys(data, keys[1], rewrite=rewrite)
    with pytest.raises(EncryptionError, match="WRONG_KEY"):
        content(data, keys[0])
    Path(keys[0]).unlink()
    assert content(data) == before
    old_id = load_cipher(data).wrapped[0][:4]
    assert ((data / "log/data.mdb").read_bytes().count(old_id) > 100) != rewrite


def test_nonces_differ_after_truncation_and_in_a_copy(tmp_path, keys, monkeypatch):
    headers, encrypt = [], ciphers.Cipher.encrypt

    def recording(cipher, message, context):
        record = encrypt(cipher, message, context)
        headers.append(record[: ciphers.HEADER_BYTES])
        return record

    monkeypatch.setattr(ciphers.Cipher, "encrypt", recording)
    monkeypatch.setattr(ciphers, "MESSAGES_PER_SALT", 3)
    DataDirectory.open(tmp_path / "a", create=True, key=keys[0]).close()
    shutil.copytree(tmp_path / "a", tmp_path / "b")
    for name in "aab":
        with DataDirectory.open(tmp_path / name, create=False) as data:
            for _ in range(2):
                data.journal.append([(1, b"<entry 1>")])
                cut = data.journal.truncate_suffix(1, data.quarantine_path, "test")
                assert read_segment(cut).entries == ((1, b"<entry 1>"),)
    assert len(set(headers)) == len(headers) > 12
    assert readable(tmp_path) == []


def test_entries_only_in_the_write_ahead_log_survive_a_crash(tmp_path, keys):
    with DataDirectory.open(tmp_path / "a", create=True, key=keys[0]) as data:
        data.journal.append([(1, b"<entry 1>")])
        crashed = shutil.copytree(tmp_path / "a", tmp_path / "b")
    rotate_keys(crashed, rewrite=True)
    with DataDirectory.open(crashed, create=False) as data:
        assert data.journal.read(1) == b"<entry 1>"


def test_any_altered_or_missing_byte_of_a_file_is_refused(tmp_path, keys):
    cipher, path = new_cipher(tmp_path / "data", keys[0]), tmp_path / "file"
    whole = b"".join(encrypted([b"one", b"", b"two"], cipher))
    path.write_bytes(whole)
    assert b"".join(decrypted(path, ciphers.Cipher(cipher.master))) == b"onetwo"
    for at in range(len(whole)):
        for broken in (whole[:at], whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1 :]):
            path.write_bytes(broken)
            with pytest.raises(CorruptionError):
                list(decrypted(path, cipher))


def test_a_key_file_may_be_hex_base64_or_binary(tmp_path):
    raw, path = b"\xfb" + os.urandom(31), tmp_path / "key"
    key = FileKey(str(path))
    path.write_bytes(raw)
    wrapped = key.wrap(bytes(32))
    for text in (raw.hex(), f" {raw.hex().upper()}\r\n", base64.b64encode(raw).decode() + "\n"):
        for encoding in ("ascii", "utf-8-sig", "utf-16"):
            path.write_text(text, encoding)
            assert key.unwrap(wrapped) == bytes(32)
    path.write_text(raw.hex()[:32])
    with pytest.raises(EncryptionError, match="expected 32 bytes"):
        key.unwrap(wrapped)
    with pytest.raises(EncryptionError, match="exists"):
        key.generate()
