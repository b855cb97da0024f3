"""No message shows a secret."""

from __future__ import annotations

import logging

import pytest

from cli.framework.logs import JsonFormatter, TextFormatter
from exchange.errors import OperatorFault
from exchange.files.text import read_secret
from exchange.node.market.alarms import Alarms
from exchange.redaction import describe, redact
from exchange.services.runtime.history.files import S3Files
from exchange.services.runtime.outbound.webhooks import check_url
from exchange.services.runtime.state.store import Store
from storage.remote_archive import ArchiveError, RemoteArchive


@pytest.mark.promise("venue/security.md", "URLs lose their passwords")
def test_urls_lose_their_secrets_and_nothing_else():
    for text in (
        "cannot open postgresql://me:{}@db:5432/books: down",
        "postgresql://me@db/books?sslmode=require&password={}&port=1",
        "https://s3.test/key?X-Amz-Security-Token={}",
        "host=db password={} user=me",
        "pkcs11:token=a;pin-value={}",
    ):
        assert redact(text.format("p@s/s:1")) == text.format("***")
    plain = "http://127.0.0.1:8080/#token=abc mails ops@example.org, pkcs11:object=k;token=hsm"
    assert redact(plain) == plain


@pytest.mark.promise("venue/security.md", "Logs and errors hide secrets")
def test_a_secret_from_a_file_is_hidden_in_errors_and_logs(tmp_path):
    (tmp_path / "secret").write_text("Grüße-2031\n")
    secret = read_secret(tmp_path / "secret")
    error = ValueError(secret.encode(), secret)
    record = logging.makeLogRecord({"msg": ascii(secret), "exc_info": (ValueError, error, None)})
    shown = [describe(error), str(OperatorFault(secret))]
    for text in (*shown, TextFormatter().format(record), JsonFormatter().format(record)):
        assert "***" in text
        assert "e-2031" not in text


def test_a_nodes_alarm_is_filtered():
    alarms = Alarms()
    alarms.set("archive", "cannot reach https://key:hunter22@s3.test")
    assert alarms.texts == ("cannot reach https://key:***@s3.test",)


@pytest.mark.parametrize(
    "use",
    [
        lambda: Store("x", "postgresql://me:hunter@22@127.0.0.1/db"),
        lambda: Store("x", "postgresql//me:hunter22@127.0.0.1/db"),
        lambda: check_url("http://hooks.test/services/hunter22"),
        lambda: check_url("hooks.test/services/hunter22"),
        lambda: S3Files("s3://KEY:hunter/22@bucket/history", "http://127.0.0.1:1"),
        lambda: RemoteArchive("s3://KEY:hunter/22@bucket/log", "http://127.0.0.1:1"),
    ],
)
def test_a_refused_address_is_not_quoted(use):
    with pytest.raises((OperatorFault, ArchiveError)) as refused:
        use()
    assert "hunter" not in str(refused.value)
    assert "22" not in str(refused.value)
    assert refused.value.__cause__ is None
