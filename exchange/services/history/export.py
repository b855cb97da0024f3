"""Writes a view or a query as Parquet, CSV or DBN."""

from __future__ import annotations

from pathlib import Path

import duckdb

from exchange.errors import OperatorFault
from exchange.services.history.dbn import DbnOptions, write_definitions, write_view
from exchange.services.runtime.history.duck import literal
from storage.durable import new_file
from storage.presence import is_dir

# ruff: noqa: S608 - the caller's own SQL, run on the caller's machine

FORMATS = ("parquet", "csv", "dbn")


def format_of(path: Path) -> str:
    """The format that a file name asks for."""
    if (form := path.suffix.lower().lstrip(".")) not in FORMATS:
        raise OperatorFault(f"{path} must end in .parquet, .csv or .dbn")
    if not is_dir(path.parent):
        raise OperatorFault(f"there is no directory {path.parent}")
    return form


def export(
    db: duckdb.DuckDBPyConnection,
    view: str,
    path: Path,
    interval_ns: int,
    options: DbnOptions | None = None,
) -> int:
    """Write a view and return its row count. The file appears only when it is complete."""
    form = format_of(path)
    with new_file(path) as file:
        partial = Path(file.name)
        if form == "dbn":
            count = write_view(db, view, partial, interval_ns, options or DbnOptions())
        else:
            cells = _csv_cells(db.table(view)) if form == "csv" else "*"
            how = "FORMAT csv" if form == "csv" else "FORMAT parquet, COMPRESSION zstd"
            target = literal(partial.absolute())
            copy = f"COPY (SELECT {cells} FROM {view}) TO {target} ({how}, USE_TMP_FILE false)"
            [(count,)] = db.execute(copy).fetchall()
    return count


def export_definitions(
    db: duckdb.DuckDBPyConnection, view: str, path: Path, options: DbnOptions
) -> int:
    """Write the DBN definitions of a view's instruments, and return their count."""
    with new_file(path) as file:
        return write_definitions(db, view, Path(file.name), options)


def _csv_cells(view: duckdb.DuckDBPyRelation) -> str:
    """Text that a spreadsheet would run as a formula gets an apostrophe."""
    names = ('"' + name.replace('"', '""') + '"' for name in view.columns)
    return ", ".join(
        rf"regexp_replace({name}, '^(\s*[-=+@])', '''\1') AS {name}"
        if kind.id == "varchar"
        else name
        for name, kind in zip(names, view.types, strict=True)
    )
