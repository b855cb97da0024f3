"""Plan and export the `[brand]` table of a venue file."""

from __future__ import annotations

import base64
from datetime import date
from decimal import Decimal
from functools import partial
from pathlib import Path

import msgspec

from exchange.client import AsyncClient
from exchange.feeds.refdata.brand import KEY, Brand
from exchange.feeds.refdata.records import read_record
from exchange.model.notation.spelling import suggestion
from exchange.model.store.namespaces import BRAND, LOGO
from exchange.venue.changes import ApplyStage, PlannedChange, VenuePlan
from exchange.venue.document import LoadedVenueFile
from exchange.venue.fields import FieldError, Values
from exchange.venue.logo import LOGO_BYTES_MAX, Logo, checked_logo, stored_logo


async def plan_brand(changes: VenuePlan, source: LoadedVenueFile, reader: AsyncClient) -> None:
    """Merge the table into the brand; "" removes a value. Problems go to `source`."""
    old, _, version = await _read(reader)
    try:
        new, logo = _merged(old, source.venue.brand, source.folder)
    except FieldError as error:
        source.first_problem = source.first_problem or next(iter(error.problems.items()))
        source.errors += [f"[brand] {key}: {why}" for key, why in error.problems.items()]
        return
    if after := {k: v for k, v in msgspec.structs.asdict(new).items() if v != getattr(old, k)}:
        before = {key: getattr(old, key) for key in after} if version else None
        send = partial(_store, changes.client, new, logo, version)
        changes.items.append(
            PlannedChange(ApplyStage.SETTINGS, "brand", "settings", before, after, send)
        )
    if old.terms_version and new.terms_version not in {"", old.terms_version}:
        changes.warnings.append("the terms change, so every customer is asked to accept them again")


async def export_brand(client: AsyncClient) -> Values:
    """The values that are set. The logo is inline, so that the file stands alone."""
    brand, logo, _ = await _read(client)
    values: Values = msgspec.to_builtins(brand)
    if logo:
        values["logo"] = f"data:{logo.media_type};base64,{base64.b64encode(logo.content).decode()}"
    return values


async def _read(client: AsyncClient) -> tuple[Brand, Logo | None, int]:
    """What is damaged counts as not set, so that applying the file again repairs it."""
    record = await client.get_record(BRAND, KEY)
    if record is None:
        return Brand(), None, 0
    brand = (read_record(BRAND, KEY, record.value, Brand) or Brand()).usable()
    logo = stored_logo(brand.logo, [(x.key, x.value) for x in await client.list_records(LOGO)])
    return brand if logo else msgspec.structs.replace(brand, logo=""), logo, record.version


def _merged(old: Brand, wanted: Values, folder: Path | None) -> tuple[Brand, Logo | None]:
    texts, problems, logo = {}, {}, None
    for key, value in wanted.items():
        if key not in Brand.__struct_fields__:
            problems[key] = f"unknown key{suggestion(key, Brand.__struct_fields__)}"
        elif isinstance(value, str):
            texts[key] = value.strip()
        elif key == "terms_revision" and isinstance(value, date | int | Decimal):
            texts[key] = str(value)
        else:
            problems[key] = "must be text in quotes"
    if texts.get("logo"):
        try:
            logo = checked_logo(_content(texts.pop("logo"), folder))
            texts["logo"] = logo.digest
        except ValueError as error:
            problems["logo"] = str(error)
    new = msgspec.structs.replace(old, **texts)
    if problems := problems | new.problems():
        raise FieldError(problems)
    return new, logo


def _content(given: str, folder: Path | None) -> bytes:
    if given.startswith("data:"):
        return base64.b64decode(given.partition(";base64,")[2])
    if folder is None:
        raise ValueError("cannot name a file here; give a data: URL, or use the Brand page")
    try:
        with (folder / given).open("rb") as file:
            return file.read(LOGO_BYTES_MAX + 1)
    except OSError as error:
        raise ValueError(f"cannot read {folder / given}: {error.strerror}") from None


async def _store(client: AsyncClient, brand: Brand, logo: Logo | None, version: int) -> None:
    """The brand's record switches to a logo only once that is complete."""
    earlier, parts = await client.list_records(LOGO), logo.records() if logo else {}
    for key, part in parts.items():
        await client.put_record(LOGO, key, part)
    await client.put_record(BRAND, KEY, msgspec.json.encode(brand), expected_version=version)
    for row in earlier if logo or not brand.logo else ():
        if row.key not in parts:
            await client.delete_record(LOGO, row.key)
