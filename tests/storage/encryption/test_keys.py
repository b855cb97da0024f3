"""Master keys, the keyring, and the refusals and flushes of a rewrite."""

from __future__ import annotations

import errno
import shutil
import sys
from pathlib import Path
from unittest import mock

import pytest

from storage.data_directory import DataDirectory
from storage.encryption import cipher as cipher_module
from storage.encryption.files import copy_file, decrypted, is_encrypted
from storage.encryption.keyring import new_cipher, read_keyring, write_keyring
from storage.encryption.master_key import master_key
from storage.encryption.rewrite import encrypt_directory, rotate_keys
from storage.errors import CorruptionError, EncryptionError
from storage.marker import ENCRYPTED_VERSION
from tests.storage.store_rig import entries, open_descriptors

URI = "pkcs11:token=my%20token;object=key?module-path=/lib.so&pin-source=file:{}"


@pytest.fixture
def key(tmp_path, flushed, monkeypatch):
    monkeypatch.setattr("storage.wal.HALF_BYTES", 4096)
    master_key(str(tmp_path / "key")).generate()
    assert flushed == [tmp_path / "key", tmp_path]
    return str(tmp_path / "key")


@pytest.fixture
def killed(tmp_path, key):
    """A plain directory whose two entries are only in its write-ahead log."""
    assert key
    with DataDirectory.open(tmp_path / "live", create=True) as data:
        data.journal.append(entries(1, 2))
        return shutil.copytree(data.path, tmp_path / "node")


def test_a_new_key_is_private_flushed_whole_and_never_replaced(tmp_path):
    key, sizes = master_key(str(tmp_path / "key")), []
    with mock.patch(
        "os.fsync", side_effect=lambda _: sizes.append((tmp_path / "key").stat().st_size)
    ):
        key.generate()
    assert (sizes, (tmp_path / "key").stat().st_mode & 0o777) == ([65, 65], 0o600)
    with pytest.raises(EncryptionError, match="File exists"):
        key.generate()


def test_a_key_inside_its_directory_is_refused(tmp_path, key):
    with pytest.raises(EncryptionError, match="keep it apart"):
        new_cipher(tmp_path, key)


def test_a_salt_is_replaced_once_its_counter_reaches_the_limit(tmp_path, key, monkeypatch):
    monkeypatch.setattr(cipher_module, "MESSAGES_PER_SALT", 2)
    cipher = new_cipher(tmp_path / "node", key)
    records = [cipher.encrypt(b"", b"place") for _ in range(4)]
    assert [int.from_bytes(record[20:24]) for record in records] == [0, 1, 2, 0]
    assert len({record[4:20] for record in records}) == 2
    assert [cipher.decrypt(one, b"place") for one in (records[0][:12], bytes(40))] == [None, None]


def test_a_file_is_copied_from_plain_to_encrypted_and_back(tmp_path, key):
    cipher, file = new_cipher(tmp_path / "node", key), tmp_path / "file"
    file.write_bytes(b"content")
    for new in (cipher, cipher, None):
        copy_file(file, file, cipher, new)
        assert (is_encrypted(file), b"".join(decrypted(file, new))) == (bool(new), b"content")


def test_a_keyring_without_keys_a_checksum_or_a_sector_is_damaged(tmp_path, key):
    cipher = new_cipher(tmp_path / "node", key)
    write_keyring(tmp_path, cipher)
    sound = (tmp_path / "keyring").read_bytes()
    cipher.wrapped.clear()
    write_keyring(tmp_path, cipher)
    empty = (tmp_path / "keyring").read_bytes()
    for content in (
        empty,
        sound.replace(b'"crc32c": ', b'"crc32c": 1'),
        b"{",
        OSError(errno.EIO, ""),
    ):
        with (
            mock.patch.object(Path, "read_bytes", side_effect=[content]),
            pytest.raises(CorruptionError),
        ):
            read_keyring(tmp_path)


def test_a_rewrite_keeps_the_wal_and_flushes_its_copy_before_and_after_the_commit(
    killed, key, flushed
):
    (killed / "rewrite.partial/log").mkdir(parents=True)
    (killed / "quarantine/log-1-1.partial").write_bytes(b"plain")
    flushed.clear()
    encrypt_directory(killed, key)
    folders = [str(one.relative_to(killed)) for one in flushed if one.suffix in {"", ".partial"}]
    folders = [name for name in folders if Path(name).name in {"", "log", "index"}]
    assert folders[-8:] == [
        "rewrite.partial/log",
        "rewrite.partial/index",
        ".",
        ".",
        ".",
        "log",
        "index",
        ".",
    ]
    assert (list(killed.glob("rewrite*")), list(killed.glob("quarantine/*"))) == ([], [])
    assert (b"entry" in (killed / "log/wal").read_bytes(), open_descriptors(killed)) == (False, [])
    with DataDirectory.open(killed, create=False) as data:
        assert (list(data.journal.scan(1)), data.marker.format_version) == (
            entries(1, 2),
            ENCRYPTED_VERSION,
        )


@pytest.mark.parametrize(
    ("name", "content", "what"),
    [
        ("LOCKSTEP", None, "is not a data directory"),
        ("log/wal", None, "it is not there"),
        ("log/wal.damaged", b"", "would stay readable"),
        ("quarantine/log-1-2.gap", b"", "cannot be rewritten"),
        ("quarantine/log-1-2.quarantine", b"", "not a part of a log"),
        ("index/data.mdb", b"", "ends inside meta page"),
    ],
)
def test_a_rewrite_that_is_refused_leaves_the_directory_plain(killed, key, name, content, what):
    if content is None:
        (killed / name).unlink()
    else:
        (killed / name).write_bytes(content)
    with pytest.raises((EncryptionError, CorruptionError), match=what):
        encrypt_directory(killed, key)
    assert [*killed.glob("rewrite*"), *killed.glob("keyring")] == []


def test_a_rotation_needs_an_encrypted_directory_and_finishes_an_interrupted_rewrite(killed, key):
    with pytest.raises(EncryptionError, match="is not encrypted"):
        rotate_keys(killed)
    with mock.patch("storage.encryption.rewrite._finish"):
        encrypt_directory(killed, key)
    with pytest.raises(EncryptionError, match="was interrupted"):
        DataDirectory.open(killed, create=False, key=key)
    rotate_keys(killed)
    assert len(read_keyring(killed).data_keys) == 1


def test_the_keyring_follows_a_key_that_has_moved(tmp_path, key, flushed):
    DataDirectory.open(tmp_path / "node", create=True, key=key).close()
    moved = str(Path(key).rename(tmp_path / "moved"))
    for writes in (1, 0):
        flushed.clear()
        DataDirectory.open(tmp_path / "node", create=False, key=moved).close()
        assert sum(one.stem == "keyring" for one in flushed) == writes
    assert read_keyring(tmp_path / "node").master_key == moved


@pytest.mark.parametrize(
    ("uri", "what"),
    [
        (URI + "&pin-value=1", "not pin-value"),
        (URI.replace("object=key", "object="), "has no object"),
    ],
)
def test_a_token_uri_must_be_complete_and_hold_no_pin(uri, what):
    with pytest.raises(EncryptionError, match=what):
        master_key(uri)


def test_a_token_makes_one_sensitive_key_in_its_only_writable_session(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "pkcs11", pkcs11 := mock.MagicMock(PKCS11Error=KeyError))
    (tmp_path / "pin").write_text("1234\n")
    key, find = master_key(URI.format(tmp_path / "pin")), pkcs11.lib.return_value.get_token
    session = find.return_value.open.return_value.__enter__.return_value
    session.get_objects.side_effect = [[], ["key"]]
    key.generate()
    template = {pkcs11.Attribute.SENSITIVE: True, pkcs11.Attribute.EXTRACTABLE: False}
    with pytest.raises(EncryptionError, match="already has a key"):
        key.generate()
    session.generate_key.assert_called_once_with(
        pkcs11.KeyType.AES, 256, label="key", store=True, template=template
    )
    session.get_key.return_value = mock.Mock(
        encrypt=lambda data, **_: data[::-1], decrypt=lambda data, **_: data[::-1]
    )
    assert key.unwrap(key.wrap(b"data key")) == b"data key"
    find.assert_called_with(token_label="my token")
    opened = [call.kwargs for call in find.return_value.open.call_args_list]
    assert opened == [{"rw": rw, "user_pin": "1234"} for rw in (True, True, False, False)]
