"""Logging of the long-running commands, as text or as one JSON object per line."""

from __future__ import annotations

import json
import logging
import os
import sys
import syslog
import traceback
from datetime import UTC, datetime
from typing import TextIO

import click

from exchange.redaction import redact

VARIABLE = "LOCKSTEP_LOG_FORMAT"
TEXT = "%(asctime)s %(levelname)s %(name)s: %(message)s"
STDERR = 2
PRIORITIES = {
    logging.CRITICAL: syslog.LOG_CRIT,
    logging.ERROR: syslog.LOG_ERR,
    logging.WARNING: syslog.LOG_WARNING,
    logging.INFO: syslog.LOG_INFO,
}


class TextFormatter(logging.Formatter):
    """A log formatter for text that hides secrets, also in tracebacks and libraries' records."""

    def format(self, record: logging.LogRecord) -> str:
        return redact(super().format(record))


class JsonFormatter(logging.Formatter):
    """A log formatter that writes each record, with its traceback, as one line of JSON."""

    def format(self, record: logging.LogRecord) -> str:
        fields = {
            "time": datetime.fromtimestamp(record.created, UTC).isoformat(),
            "level": record.levelname.lower(),
            "logger": record.name,
            "message": redact(record.getMessage()),
        }
        if record.exc_info:
            fields["exception"] = redact(self.formatException(record.exc_info))
        return json.dumps(fields)


class JournalHandler(logging.StreamHandler[TextIO]):
    """A handler for stderr that gives each line the priority by which `journalctl -p` selects.

    systemd takes the prefix off before it stores the line.
    """

    def format(self, record: logging.LogRecord) -> str:
        reached = [priority for level, priority in PRIORITIES.items() if record.levelno >= level]
        prefix = f"<{min(reached, default=syslog.LOG_DEBUG)}>"
        return prefix + super().format(record).replace("\n", f"\n{prefix}")


def _is_stderr_the_journal() -> bool:
    """A child whose stderr is a file inherits the variable too, so compare device and inode."""
    if "JOURNAL_STREAM" not in os.environ:
        return False
    stream = os.fstat(STDERR)
    return os.environ["JOURNAL_STREAM"] == f"{stream.st_dev}:{stream.st_ino}"


def start_logging(level: int) -> None:
    """Log to stderr. The format comes from the environment, so child processes share it."""
    formatters = {"text": TextFormatter(TEXT), "json": JsonFormatter()}
    name = os.environ.get(VARIABLE, "").strip().lower() or "text"
    if name not in formatters:
        raise click.UsageError(f"{VARIABLE} is {name!r}; use text or json")
    handler = JournalHandler() if _is_stderr_the_journal() else logging.StreamHandler()
    handler.setFormatter(formatters[name])
    logging.basicConfig(level=level, handlers=[handler])
    sys.excepthook = _print_uncaught


def _print_uncaught(_kind: object, error: BaseException, _traceback: object) -> None:
    sys.stderr.write(redact("".join(traceback.format_exception(error))))
