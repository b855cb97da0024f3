"""The brand, from a venue file or a form to the public routes."""

from __future__ import annotations

import json

import pytest
import tomli_w

from exchange.errors import OperatorFault
from exchange.feeds.refdata.brand import KEY, Brand, brand_of
from exchange.feeds.refdata.records import Record, Records
from exchange.model.store.namespaces import BRAND, LOGO
from exchange.venue.apply import plan, send
from exchange.venue.document import read_venue
from exchange.venue.logo import LOGO_BYTES_MAX, Logo, checked_logo

PNG = b"\x89PNG\r\n\x1a\n" + bytes(range(256)) * 200
TABLE = {"name": "Börse & Co", "logo": "logo.png", "terms_url": "https://venue.test/terms"}


def svg(inner):
    return f'<svg xmlns="http://www.w3.org/2000/svg">{inner}</svg>'.encode()


async def apply(rig, **table):
    (path := rig.path / "venue.toml").write_text(tomli_w.dumps({"brand": table}))
    await send(changes := await plan(rig.admin, read_venue(path)))
    await rig.context("web").sync()
    return changes


async def test_a_brand_is_applied_served_exported_and_changed(rig):
    guest, admin = await rig.http(), await rig.http(token=await rig.user_token("ada", "admin"))
    assert set((await guest.get("/brand")).values()) == {""}
    (rig.path / "logo.png").write_bytes(PNG)
    await apply(rig, **TABLE)
    first = await guest.get("/brand")
    async with guest.session.get(first["logoUrl"]) as logo:
        assert (await logo.read(), logo.content_type) == (PNG, "image/png")
        assert "sandbox" in logo.headers["Content-Security-Policy"]
    for same in (TABLE, (await admin.get("/admin/venue"))["venue"]["brand"]):
        assert not (await apply(rig, **same)).items

    assert "accept them again" in (await apply(rig, terms_revision=2)).warnings[0]
    await admin.post("/admin/brand", {"brand": {"logo": ""}})
    second = await guest.get("/brand")
    assert (second["name"], second["logoUrl"]) == (TABLE["name"], "")
    assert len({"", first["termsVersion"], second["termsVersion"]}) == 3
    assert not await rig.admin.list_records(LOGO)

    with pytest.raises(OperatorFault, match=r"(?s)accent_colour.*accent_color.*logo: cannot read"):
        await apply(rig, accent_colour="#123456", logo="absent.png")
    local_file = {"brand": {"logo": str(rig.path / "logo.png")}}
    assert (await admin.post("/admin/brand", local_file, status=400))["field"] == "logo"
    risk = await rig.http(token=await rig.user_token("rita", "risk"))
    await risk.post("/admin/venue", {"venue": {"brand": {"name": "Other"}}}, status=403)

    unsafe = Logo(svg("<script/>"), "")
    await rig.admin.put_record(LOGO, *unsafe.records().popitem())
    await rig.context("web").sync()
    await guest.get(f"/brand/logo/{unsafe.digest}", status=404)


@pytest.mark.parametrize(
    "stored",
    [
        {"name": "<b>A</b>", "issuer": "two\nlines", "accent_color": "red;", "logo": "../me"},
        {"terms_url": "javascript:void(0)", "support_email": "a@venue.test?cc=b@venue.test"},
        {"name": 7},
        {"format": 2, "name": "Newer"},
    ],
)
def test_a_record_that_no_venue_file_could_write_is_ignored(stored):
    records = Records()
    records.put(BRAND, KEY, Record(json.dumps(stored).encode(), 1))
    assert brand_of(records) == Brand()


@pytest.mark.parametrize(
    ("content", "why"),
    [
        (svg('<g onload=""/>'), "attribute onload"),
        (svg('<use href="other.svg"/>'), "attribute href"),
        (svg("<foreignObject/>"), "element foreignobject"),
        (b'<!DOCTYPE svg [<!ENTITY a "b">]>' + svg(""), "an entity"),
        (b"<html/>", "must be a PNG"),
        (b"", "must be a PNG"),
        pytest.param(PNG + bytes(LOGO_BYTES_MAX), "larger than", id="large"),
    ],
)
def test_a_logo_is_a_plain_image(content, why):
    with pytest.raises(ValueError, match=why):
        checked_logo(content)
