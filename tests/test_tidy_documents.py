"""Every rule and document that a text cites exists.

Rules are cited by their number, documents by their name; docstrings, comments, schemas, scenarios
and READMEs are read alike.
"""

from __future__ import annotations

import re

from tests.tidy_source import GENERATED, PACKAGES, ROOT

RULEBOOK = ROOT / "docs" / "reference/rulebook.md"

SUFFIXES = frozenset({".cpp", ".hpp", ".md", ".proto", ".py", ".txt"})


def rules(rulebook: str) -> set[str]:
    """The rules as they are cited: `R4.3` is the third numbered line of the chapter R4."""
    found = set()
    chapter = ""
    for line in rulebook.splitlines():
        if heading := re.match(r"## (R\d+) ", line):
            chapter = heading[1]
        elif item := re.match(r"(\d+)\. ", line):
            found.add(f"{chapter}.{item[1]}")
    return found


def missing(text: str, known_rules: set[str], documents: set[str]) -> list[str]:
    """What `text` cites and is not there."""
    cited = re.findall(r"R(?<!\wR)\d+\.\d+\b", text)
    named = re.findall(r"\b[\w-]+\.md\b", text) if ".md" in text else []
    return sorted({*cited} - known_rules | {*named} - documents)


def test_what_is_cited_is_there() -> None:
    paths = [
        path
        for top in (*PACKAGES, "docs", "proto", "tests")
        for path in sorted((ROOT / top).rglob("*"))
        if path.suffix in SUFFIXES and not GENERATED.match(path.relative_to(ROOT).as_posix())
    ]
    paths += ROOT.glob("*.md")
    known = rules(RULEBOOK.read_text(encoding="utf-8"))
    documents = {path.name for path in paths if path.suffix == ".md"}
    texts = {path.relative_to(ROOT).as_posix(): path.read_text("utf-8") for path in paths}
    own = f"tests/{__name__.rsplit('.', maxsplit=1)[-1]}.py"

    found = {name: missing(text, known, documents) for name, text in texts.items() if name != own}

    assert {name: lacks for name, lacks in found.items() if lacks} == {}


def test_what_is_not_there_is_caught() -> None:
    known = rules("## R4 Matching\n\n1. Price.\n2. Time.\n\n## R5 Owners\n\n1. Nobody.\n")

    assert known == {"R4.1", "R4.2", "R5.1"}
    assert missing("R4.2, R5.1 and proto/SPEC.md", known, {"SPEC.md"}) == []
    assert missing("R4.3 (PLAN.md, 2)", known, {"SPEC.md"}) == ["PLAN.md", "R4.3"]


def test_links_and_source_paths_of_the_manual_exist():
    broken = []
    for page in [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), ROOT / "examples/README.md"]:
        text = page.read_text("utf-8")
        links = re.findall(r"\]\(([\w./-]+)(?:#[\w-]+)?\)", text)
        paths = re.findall(rf"`((?:{'|'.join(PACKAGES)}|tests)/[\w/]+\.\w+)`", text)
        targets = [*(page.parent / link for link in links), *(ROOT / path for path in paths)]
        broken += [f"{page.name}: {target}" for target in targets if not target.exists()]

    assert broken == []


def test_the_contents_list_every_page():
    docs = ROOT / "docs"
    listed = re.findall(r"\]\((\w[\w/-]+\.md)\)", (docs / "contents.md").read_text("utf-8"))

    assert sorted(listed) == sorted(str(page.relative_to(docs)) for page in docs.glob("*/*.md"))


def test_the_guides_leave_older_versions_to_the_compatibility_page():
    older = re.compile(
        r"(?i)rules\s+(?:version\s+)?(?:[89]|10)\b|(?<![.\d])0\.[123]\.0\b|edition\W+0\.[23]"
    )
    guides = [
        x for x in ROOT.glob("docs/*/*.md") if x.parent.name not in {"reference", "internals"}
    ]
    pages = [ROOT / "README.md", RULEBOOK, *guides]

    assert [(x.name, hit) for x in pages for hit in older.findall(x.read_text("utf-8"))] == []
