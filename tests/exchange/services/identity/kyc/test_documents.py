"""KYC documents: who sees them, their limits, and what is left after an erasure."""

from __future__ import annotations

import base64
import io
import random
import secrets
import time

import pytest
from PIL import Image

from exchange.api.v1.policy_service_pb2 import SetKycStatusRequest
from exchange.errors import ClientFault
from exchange.services.identity.housekeeping import sweep
from exchange.services.identity.kyc.documents import ABANDONED_S, media_type_of
from exchange.services.identity.schema import DOCUMENT_BLOCKS, DOCUMENTS, OWNERS
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.identity.public_rig import (
    OTHER,
    PROFILE,
    decide,
    public_venue,
    sign_up,
)
from tests.web_rig import web_venue

MIB, PART = 1 << 20, 512 << 10
MARKER = b"passport number X1234567"
PDF = b"%PDF-1.7\n" + MARKER


def photo(size):
    return b"\xff\xd8\xff\xe0" + MARKER + random.Random(size).randbytes(size - 4 - len(MARKER))


def send(http, content, offset=0, status=200, **fields):
    part = base64.b64encode(content[offset : offset + PART]).decode()
    body = {"uploadId": secrets.token_hex(), "kind": "identity", "size": len(content), **fields}
    return http.post("/kyc/documents", body | {"offset": offset, "content": part}, status=status)


async def upload(http, content):
    name = secrets.token_hex()
    for offset in range(0, len(content), PART):
        answer = await send(http, content, offset, uploadId=name)
    return answer["id"]


@pytest.mark.parametrize("kind", ["pdf", "jpeg", "png", "webp"])
def test_the_type_is_found_in_what_pillow_writes(kind):
    Image.new("RGB", (4, 4)).save(file := io.BytesIO(), kind)
    assert media_type_of(file.getvalue()).endswith(f"/{kind}")


@pytest.mark.parametrize("content", [b"<svg/>", b"<html>%PDF-1.7", b"GIF89a", b"PK\3\4", b"\xff"])
def test_other_types_are_refused(content):
    with pytest.raises(ClientFault, match="not a PDF, JPEG"):
        media_type_of(content)


@pytest.mark.promise(
    "venue/security.md", "KYC documents are encrypted, shown only to reviewers, audited and erased"
)
@pytest.mark.slow
async def test_only_reviewers_see_a_document_which_is_encrypted_audited_and_erased(tmp_path):
    async with public_venue(tmp_path) as v:
        identity, largest = v.context("identity"), photo(15 * MIB)
        key, mistake = await upload(v.own, largest), await upload(v.own, PDF)
        path = f"/kyc/documents/{key}/content"
        stranger = (await sign_up(v, OTHER)).http
        await stranger.get(f"/kyc/documents?account={v.name}", status=403)
        await stranger.delete(f"/kyc/documents/{mistake}", status=404)
        await send(stranger, PDF, account=v.name, status=403)
        await v.own.get(path, status=403)
        for role in ("support", "auditor"):
            await (await v.http(token=await v.user_token(role, role))).get(path, status=403)
        async with v.staff.session.get(f"/api/v1{path}") as answer:
            assert await answer.read() == largest
            assert answer.content_type == "image/jpeg"
            assert answer.headers["Content-Disposition"].startswith("attachment;")
            assert answer.headers["Content-Security-Policy"].endswith("sandbox")
            assert answer.headers["X-Content-Type-Options"] == "nosniff"
            assert answer.headers["Cache-Control"] == "no-store"
        await v.own.delete(f"/kyc/documents/{key}", status=403)
        await v.own.delete(f"/kyc/documents/{mistake}")
        files = [one for one in tmp_path.rglob("*.sqlite*") if "identity" in str(one)]
        assert sum(one.stat().st_size for one in files) > len(largest)
        assert not [one for one in files if MARKER in one.read_bytes()]

        await v.staff.post(f"{v.page}/closure", {"note": "asked for"})
        await v.staff.post("/kyc/erasures", v.names)
        await v.staff.get(path, status=404)
        await send(v.staff, PDF, status=422, **v.names)
        assert sum(one.stat().st_size for one in files) < MIB
        events = [x for x in identity.access_log.read(0, 1000) if x.kind == "action"]
        trail = [(x.principal, x.action) for x in events if x.detail == f"alice/{v.name} {key}"]
        steps = (v.name, "Upload"), ("first", "Open"), ("first", "Delete")
        assert trail == [(who, f"{verb}KycDocument") for who, verb in steps]
        history = (await v.staff.get(f"{v.page}/activity?kind=document"))["activity"]
        assert [x["text"].split()[-1] for x in history] == ["deleted", "opened", *["uploaded"] * 2]


@pytest.mark.long
async def test_limits_refuse_the_first_part_and_an_upload_survives_a_restart(tmp_path):
    limits = {"count_max": 2, "file_mib": 1, "total_mib": 2}
    async with public_venue(tmp_path, documents=limits) as v:
        big = photo(MIB)
        for field, content, fields in (
            ("size", photo(MIB + 1), {}),
            ("size", b"", {}),
            ("content", b"<script>", {}),
            ("content", PDF, {"size": 1000}),
            ("kind", PDF, {"kind": "<b>"}),
            ("upload_id", big, {"offset": PART}),
        ):
            assert (await send(v.own, content, status=400, **fields))["field"] == field
        for name in ("lost", "resumed"):
            assert await send(v.own, big, uploadId=name) == {}
        assert "no space" in (await send(v.own, PDF, status=422))["detail"]
        assert "total_mib" in v.context("identity").alarms["documents"]
        await v.restart("identity")
        identity = v.context("identity")
        assert await send(v.own, big, uploadId="resumed") == {}
        done = await send(v.own, big, PART, uploadId="resumed")
        assert await send(v.own, big, PART, uploadId="resumed") == done
        await sweep(identity, identity.stores[0], time.time() + ABANDONED_S + 2)
        await send(v.own, big, PART, uploadId="lost", status=400)
        await send(v.own, PDF, uploadId="resumed", status=400)
        await upload(v.own, PDF)
        assert "remove one first" in (await send(v.own, PDF, status=422))["detail"]
        sizes = [one["size"] for one in (await v.own.get("/kyc/documents"))["documents"]]
        assert sizes == [MIB, len(PDF)]

        # An older release erases a customer like this, and leaves the documents.
        await v.admin.call(SetKycStatusRequest(status="suspended", state="erased", **v.names))
        await identity.sync()
        await sweep(identity, identity.stores[0], time.time())
        for table in (DOCUMENTS, DOCUMENT_BLOCKS):
            assert not await identity.stores[0].rows(table.select())


async def test_a_required_document_is_awaited_and_a_new_one_reopens_a_rejection(tmp_path):
    (tmp_path / "key").write_text(secrets.token_hex(32))
    config = {"personal_data_key_file": "key", "identity": {"documents": {"required": True}}}
    async with web_venue(tmp_path, "identity", orders=False, config=config) as v:
        await v.admin.create_account("alice", "ivy", independent=True)
        v.staff, names = await v.http(operator="root"), {"member": "alice", "account": "ivy"}
        details = {"profile": PROFILE, **names}

        async def queue():
            reviews = (await v.staff.get("/kyc/reviews?awaitingDecision=true"))["reviews"]
            return [one["documents"] for one in reviews]

        await v.staff.post("/kyc/profile", details)
        assert await queue() == []
        assert "no document" in (await decide(v, "approved", "ivy", 422))["detail"]
        (scan := tmp_path / "scan.jpg").write_bytes(photo(PART + 1))
        await exctl(v, "kyc", "upload", "alice", scan, "--account", "ivy")
        assert await queue() == [1]
        await decide(v, "rejected", "ivy")
        await v.staff.post("/kyc/profile", details, status=400)
        await send(v.staff, PDF, **names)
        await v.staff.post("/kyc/profile", details)
        assert await queue() == [2]
        first, second = (await v.staff.get("/kyc/documents?member=alice&account=ivy"))["documents"]
        assert (first["kept"], second["kept"]) == (True, False)
        await exctl(v, "kyc", "documents", "alice", "--account", "ivy")
        await exctl(v, "kyc", "download", first["id"], copy := tmp_path / "copy")
        assert copy.read_bytes() == scan.read_bytes()
        await exctl(v, "kyc", "delete-document", "alice", first["id"], "--account", "ivy", "--yes")
        assert await queue() == [1]
        await decide(v, "approved", "ivy")

        # An older release moves a lost account like this, and leaves the documents.
        await (
            v.context("identity")
            .stores[0]
            .execute(OWNERS.update().filter_by(account="ivy").values(account_id=-1))
        )
        await v.restart("identity")
        rows = await v.context("identity").stores[0].rows(DOCUMENTS.select())
        assert [row.account_id for row in rows] == [-1]


async def test_without_a_key_no_document_is_stored(tmp_path):
    async with web_venue(tmp_path, "identity", orders=False) as v:
        staff = await v.http(operator="root")
        assert (await staff.get("/kyc/documents?member=alice"))["countMax"] == 0
        refused = await send(staff, PDF, member="alice", status=422)
        assert "personal_data_key_file" in refused["detail"]
