"""The venue file that `exchange init` writes, with a schedule of day ends."""

from __future__ import annotations

import datetime as dt
import re
from pathlib import Path

from exchange.files.text import replace_text
from exchange.model.venue.editions import NEWEST_EDITION, is_at_least
from exchange.schedule.document import TOML, write_document
from exchange.schedule.generation import generate
from exchange.schedule.sessions import ALWAYS, DAYS_MAX
from exchange.schedule.templates import CRYPTO
from exchange.venue.document import TEMPLATES

VENUE_FILE, DAYS_FILE = "venue.toml", "days.toml"
_OLDEST_EDITION = "0.5"
_SCHEDULE_HINT = re.compile(r'# For .*days\.toml.*\n# \[\[schedules]]\n# file = "days\.toml"\n')
_SCHEDULE = f"""\
# The day ends at midnight UTC. For later years, run `exctl schedule generate` again.
[[schedules]]
file = "{DAYS_FILE}"
"""


def write_venue_file(venue: Path, template: str, edition: str | None = None) -> None:
    """Copy a template. One that trades round the clock gets day ends for three years.

    The file names `edition` instead of the newest, but at least the one that the templates need.
    """
    text = (TEMPLATES / f"{template}.toml").read_text("utf-8")
    if edition:
        named = edition if is_at_least(edition, _OLDEST_EDITION) else _OLDEST_EDITION
        text = text.replace(f'edition = "{NEWEST_EDITION}"', f'edition = "{named}"', 1)
    text, is_round_the_clock = _SCHEDULE_HINT.subn(_SCHEDULE, text)
    if is_round_the_clock:
        today = dt.datetime.now(dt.UTC).date()
        days = generate(ALWAYS, (today, today + dt.timedelta(DAYS_MAX - 2)), CRYPTO)
        replace_text(venue / DAYS_FILE, write_document(days, TOML))
    replace_text(venue / VENUE_FILE, text)
