"""Read a sanctions list from its files, and split it into the requests that import it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from exchange.errors import OperatorFault
from exchange.files.sanctions import NAMES_MAX, SanctionsEntry, merged, published
from exchange.files.tables import TITLE_ROWS_MAX, read_table, refuse

NAMES_PER_CALL = 500
INDEXING_S = 300.0
COLUMNS = ("name", "id", "aliases", "birth date")
HEADERS = {
    "full name": "name",
    "sdn name": "name",
    "reference": "id",
    "ent num": "id",
    "alias": "aliases",
    "dob": "birth date",
    "date of birth": "birth date",
}


def read_list(
    files: Iterable[tuple[Path, bytes]], ignored: Sequence[str], sheet: str | None
) -> tuple[str, list[SanctionsEntry]]:
    """The default name of the list in these files, and its entries. Raises OperatorFault."""
    names, entries = set(), list[SanctionsEntry]()
    for file, raw in files:
        try:
            found = None if ignored else published(raw)
            name, rows = found or ("sanctions", _own_table(file, raw, ignored, sheet))
            own = merged(rows)
            entries = merged([*entries, *own]) if entries else own
        except ValueError as error:
            raise OperatorFault(f"{file}: {error}") from error
        refuse(file, [] if own else ["has no names"])
        is_non_sdn = name.startswith("ofac") and file.name.lower().startswith("cons")
        names.add(name.replace("ofac", "ofac-non-sdn") if is_non_sdn else name)
    if len({name.removesuffix("-alt") for name in names}) > 1:
        different = ", ".join(sorted(names))
        raise OperatorFault(f"these files are different lists ({different}); import each alone")
    return min(names), entries


def _own_table(
    file: Path, raw: bytes, ignored: Sequence[str], sheet: str | None
) -> Iterable[SanctionsEntry]:
    table = read_table(
        file,
        COLUMNS,
        required=["name"],
        aliases=HEADERS,
        ignored=ignored,
        sheet=sheet,
        raw=raw,
        rows_max=NAMES_MAX + TITLE_ROWS_MAX,
    )
    refuse(file, table.errors)
    return (
        SanctionsEntry(
            row.cells.get("id", ""),
            [row.cells["name"], *row.cells.get("aliases", "").split(";")],
            births=row.cells.get("birth date", "").split(";"),
        )
        for row in table.rows
    )


def import_parts(
    name: str, entries: Sequence[SanctionsEntry], import_id: str
) -> list[dict[str, Any]]:
    """The fields of each ImportSanctions request. The last one replaces the list."""
    names = [
        {"name": one, "reference": entry.reference, "kind": entry.kind} | born
        for entry in entries
        for born in [dict(zip(("born_from", "born_to"), entry.birth_years, strict=True))]
        for one in entry.names
    ]
    shared = {"list": name, "import_id": import_id, "total": len(names)}
    return [
        shared | {"offset": at, "names": names[at : at + NAMES_PER_CALL]}
        for at in range(0, len(names), NAMES_PER_CALL)
    ]
