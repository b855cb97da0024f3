"""The manual's table has a row for each check that doctor or a service can report."""

from __future__ import annotations

import re

from tests.tidy_source import ROOT


def test_the_table_lists_every_check():
    page = (ROOT / "docs/reference/doctor.md").read_text("utf-8")
    first_cells = re.findall(r"(?m)^\| (`.*?`) \|", page)
    files = [*ROOT.glob("cli/doctor/*.py"), *ROOT.glob("exchange/services/**/*.py")]
    texts = [text for path in files if "venue.findings" in (text := path.read_text("utf-8"))]
    checks = set(re.findall(r'(?:\bFinding\(\s*|\nCHECK = )"([a-z-]+)"', "\n".join(texts)))

    assert len(checks) > 30
    assert checks - set(re.findall(r"[a-z-]+", " ".join(first_cells))) == set()
