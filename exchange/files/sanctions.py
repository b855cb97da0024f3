"""Read sanctions lists as OFAC, the UN, the EU, the UK and OpenSanctions publish them."""

from __future__ import annotations

import csv
import io
import json
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import chain, islice
from typing import Any
from xml.etree import ElementTree as ET

from exchange.files.text import decode
from exchange.model.notation.spelling import folded

NAMES_MAX = 500_000
FILE_BYTES_MAX = 1 << 30
CIRCA_YEARS = 3
PERSON, FIRM = "person", "firm"
_KINDS = dict.fromkeys(("p", "person", "individual"), PERSON) | dict.fromkeys(
    ("e", "enterprise", "entity", "company", "organization", "publicbody"), FIRM
)
_OFAC_PRIMARY, _OFAC_ALIAS = 12, 5
_UK_NAME = [f"name{part}" for part in range(1, 7)]
_UN_NAME = ("FIRST_NAME", "SECOND_NAME", "THIRD_NAME", "FOURTH_NAME")


@dataclass(slots=True)
class SanctionsEntry:
    """A party on a sanctions list, or the part of one that a row holds.

    `births` are dates in any notation.
    """

    reference: str
    names: list[str]
    kind: str = ""
    births: list[str] = field(default_factory=list)

    @property
    def birth_years(self) -> tuple[int, int]:
        """The earliest and the latest year that the list allows; (0, 0) if it gives none."""
        years = [
            int(year) + sign * CIRCA_YEARS * bool(re.search("circa|approx", text, re.IGNORECASE))
            for text in self.births
            for year in re.findall(r"(?<!\d)(?:19|20)\d\d(?!\d)", text)
            for sign in (-1, 1)
        ]
        return min(years, default=0), max(years, default=0)


Row = Mapping[str, str]


def published(raw: bytes) -> tuple[str, Iterator[SanctionsEntry]] | None:
    """The usual name and the rows of a published list; None for any other table.

    Raises ValueError, also while iterating, if the file is damaged or cut short.
    """
    if raw.startswith(b"PK\x03\x04"):
        return None
    text = decode(raw, "cp1252").replace("\x1a", "").strip()  # OFAC ends its files with that
    if text.startswith("<"):
        return _xml(text)
    if text.startswith("{"):
        return "opensanctions", _json_lines(text)
    if re.match(r"\d+,\d+,(?!.?[afn]ka\b).*,-0- *\r?$", text[:4096].partition("\n")[0]):
        raise ValueError("is OFAC's file of addresses, which has no names; leave it out")
    csv.field_size_limit(FILE_BYTES_MAX)  # one cell holds all aliases or addresses
    for separator in ",;\t":
        if found := _table(text, separator):
            return found
    return None


def merged(rows: Iterable[SanctionsEntry]) -> list[SanctionsEntry]:
    """One entry per reference, with distinct names. Raises ValueError beyond NAMES_MAX."""
    entries: dict[str | int, SanctionsEntry] = {}
    count = 0
    for number, row in enumerate(rows):
        entry = entries.setdefault(row.reference or number, SanctionsEntry(row.reference, []))
        names = dict.fromkeys(" ".join(name.replace("\0", "").split()) for name in row.names)
        new = [name for name in names if name and name not in entry.names]
        entry.names += new
        entry.kind = entry.kind or row.kind
        entry.births += [text for text in row.births if text and text not in entry.births]
        if (count := count + len(new)) > NAMES_MAX:
            raise ValueError(f"has more than {NAMES_MAX:,} names; import it as several lists")
    return [entry for entry in entries.values() if entry.names]


def _kind(text: str) -> str:
    return _KINDS.get(folded(text), "")


def _cells(text: str, separator: str) -> Iterator[tuple[int, list[str]]]:
    reader = csv.reader(io.StringIO(text), delimiter=separator, skipinitialspace=True, strict=True)
    try:
        yield from ((reader.line_num, cells) for cells in reader if any(map(str.strip, cells)))
    except csv.Error as error:
        raise ValueError(f"line {reader.line_num}: {error}; download it again") from error


def _table(text: str, separator: str) -> tuple[str, Iterator[SanctionsEntry]] | None:
    rows = _cells(text, separator)
    with suppress(ValueError):  # another separator may fit
        for line, cells in islice(rows, 3):  # the UK's header follows a line with the date
            header = [folded(cell) for cell in cells]
            if len(cells) >= _OFAC_ALIAS and _is_ofac(header):
                name = "ofac" if len(cells) >= _OFAC_PRIMARY else "ofac-alt"
                return name, map(_ofac_row, _even(chain([(line, cells)], rows), len(cells)))
            for name, marks, read in _TABLES:
                if marks <= set(header):
                    body = _even(rows, len(header))
                    return name, (read(dict(zip(header, row, strict=False))) for row in body)
    return None


def _even(rows: Iterable[tuple[int, list[str]]], width: int) -> Iterator[list[str]]:
    for line, cells in rows:
        if len(cells) < width:
            problem = f"has {len(cells)} of {width} fields"
            raise ValueError(f"line {line} {problem}; the file may be cut short: download it again")
        yield cells


def _is_ofac(cells: list[str]) -> bool:
    """Whether this is a row of SDN.CSV or ALT.CSV, which have no header. Null is `-0-`."""
    is_alias = len(cells) < _OFAC_PRIMARY
    kinds = {"aka", "fka", "nka"} if is_alias else {"0", "individual", "vessel", "aircraft"}
    return cells[0].isdigit() and cells[2] in kinds


def _ofac_row(row: list[str]) -> SanctionsEntry:
    cells = ["" if cell.strip() == "-0-" else cell.strip() for cell in row]
    if len(cells) < _OFAC_PRIMARY:
        return SanctionsEntry(cells[0], [cells[3]])
    remarks = cells[11]
    weak_aliases = re.findall(r"\b[afn]\.k\.a\. '([^;]+)'", remarks)
    kind = _kind(cells[2] or "entity")
    return SanctionsEntry(
        cells[0], [cells[1], *weak_aliases], kind, re.findall(r"DOB [^;]+", remarks)
    )


def _eu_row(row: Row) -> SanctionsEntry:
    parts = (row.get(f"namealias{part}name", "") for part in ("first", "middle", "last"))
    dates = ("birthdate", "year", "yearrangefrom", "yearrangeto")
    circa = "circa " * (folded(row.get("birthdatecirca", "")) in {"true", "yes"})
    return SanctionsEntry(
        row.get("entityeureferencenumber") or row["entitylogicalid"],
        [row["namealiaswholename"] or " ".join(parts)],
        _kind(row.get("entitysubjecttype", "")),
        [circa + row.get(f"birthdate{part}", "") for part in dates],
    )


def _uk_row(row: Row) -> SanctionsEntry:
    return SanctionsEntry(
        row.get("uniqueid") or row.get("groupid", ""),
        [" ".join(row.get(part, "") for part in _UK_NAME), row.get("namenonlatinscript", "")],
        _kind(row.get("designationtype") or row.get("grouptype", "")),
        [row.get("dob", "")],
    )


def _opensanctions_row(row: Row) -> SanctionsEntry:
    names = [row["name"], *row["aliases"].split(";")]
    return SanctionsEntry(
        row["id"], names, _kind(row["schema"]), row.get("birthdate", "").split(";")
    )


def _screening_list_row(row: Row) -> SanctionsEntry:
    names, births = [row["name"], *row["altnames"].split(";")], row.get("datesofbirth", "")
    return SanctionsEntry(row["entitynumber"], names, _kind(row.get("type", "")), births.split(";"))


_TABLES: tuple[tuple[str, set[str], Callable[[Row], SanctionsEntry]], ...] = (
    ("eu", {"entitylogicalid", "namealiaswholename"}, _eu_row),
    ("uk", {"name1", "name6"}, _uk_row),
    ("opensanctions", {"id", "schema", "name", "aliases"}, _opensanctions_row),
    ("us-csl", {"source", "entitynumber", "name", "altnames"}, _screening_list_row),
)


def _json_lines(text: str) -> Iterator[SanctionsEntry]:
    for number, line in enumerate(io.StringIO(text), 1):
        try:
            entity: Any = json.loads(line) if line.strip() else {"target": False}
            if entity.get("target", True):
                values = entity["properties"]
                keys = ("name", "alias", "previousName")
                names = [str(name) for key in keys for name in values.get(key, ())]
                births = [str(date) for date in values.get("birthDate", ())]
                yield SanctionsEntry(str(entity["id"]), names, _kind(entity["schema"]), births)
        except (ValueError, KeyError, TypeError, AttributeError, RecursionError) as error:
            expected = "an entity of OpenSanctions' entities.ftm.json"
            raise ValueError(f"line {number} is not {expected}: {error}") from error


def _texts(element: ET.Element, *tags: str) -> list[str]:
    """The texts of these descendants."""
    return [found.text or "" for tag in tags for found in element.iterfind(f".//{{*}}{tag}")]


def _joined(element: ET.Element, tags: Iterable[str]) -> str:
    """The texts of these children, as one."""
    return " ".join(element.findtext(f"{{*}}{tag}", "") for tag in tags).strip()


def _ofac_entry(element: ET.Element) -> SanctionsEntry:
    named = (element, *element.iterfind(".//{*}aka"))
    return SanctionsEntry(
        _joined(element, ["uid"]),
        [_joined(one, ("firstName", "lastName")) for one in named],
        _kind(_joined(element, ["sdnType"])),
        _texts(element, "dateOfBirth"),
    )


def _un_entry(element: ET.Element) -> SanctionsEntry:
    aliases = ";".join(_texts(element, "NAME_ORIGINAL_SCRIPT", "ALIAS_NAME")).split(";")
    births = [" ".join(one.itertext()) for one in element.iterfind("{*}INDIVIDUAL_DATE_OF_BIRTH")]
    return SanctionsEntry(
        _joined(element, ["REFERENCE_NUMBER"]) or _joined(element, ["DATAID"]),
        [_joined(element, _UN_NAME), *aliases],
        _kind(_tag(element)),
        births + _texts(element, "DATE_OF_BIRTH"),
    )


def _eu_entry(element: ET.Element) -> SanctionsEntry:
    dates = ("birthdate", "year", "yearRangeFrom", "yearRangeTo")
    return SanctionsEntry(
        element.get("euReferenceNumber") or element.get("logicalId") or "",
        [alias.get("wholeName", "") for alias in element.iterfind("{*}nameAlias")],
        _kind("".join(one.get("code", "") for one in element.iterfind("{*}subjectType"))),
        [
            "circa " * (birth.get("circa") == "true") + birth.get(key, "")
            for birth in element.iterfind("{*}birthdate")
            for key in dates
        ],
    )


def _uk_entry(element: ET.Element) -> SanctionsEntry:
    parts = [part.capitalize() for part in _UK_NAME]
    names = [_joined(name, parts) for name in element.iterfind("{*}Names/{*}Name")]
    return SanctionsEntry(
        _joined(element, ["UniqueID"]),
        names + _texts(element, "NameNonLatinScript"),
        _kind(_joined(element, ["IndividualEntityShip"])),
        _texts(element, "DOB"),
    )


_DOCUMENTS: dict[str, tuple[str, set[str], Callable[[ET.Element], SanctionsEntry]]] = {
    "sdnList": ("ofac", {"sdnEntry"}, _ofac_entry),
    "CONSOLIDATED_LIST": ("un", {"INDIVIDUAL", "ENTITY"}, _un_entry),
    "export": ("eu", {"sanctionEntity"}, _eu_entry),
    "Designations": ("uk", {"Designation"}, _uk_entry),
}


def _tag(element: ET.Element) -> str:
    return element.tag.rpartition("}")[2]


def _xml(text: str) -> tuple[str, Iterator[SanctionsEntry]]:
    if re.search(r"<!DOCTYPE|<html", text[:4096], re.IGNORECASE) or "<!ENTITY" in text:
        raise ValueError(
            "is a web page or has a DTD, so it is no sanctions list; download it again"
        )
    try:
        root = ET.fromstring(text)  # noqa: S314 - it has no entities
    except ET.ParseError as error:
        raise ValueError(f"is not complete XML ({error}); download it again") from error
    if _tag(root) not in _DOCUMENTS:
        raise ValueError(
            f"has the XML root {_tag(root)}; use OFAC's SDN.XML, the UN's consolidated list, "
            "the EU's financial sanctions file or the UK Sanctions List"
        )
    name, tags, read = _DOCUMENTS[_tag(root)]
    return name, (read(element) for element in root.iter() if _tag(element) in tags)
