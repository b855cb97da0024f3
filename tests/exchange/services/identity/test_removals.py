"""Removed passkeys and documents stay removed when the store or the log goes back."""

from __future__ import annotations

import shutil
import time

import pytest

from exchange.model.store.namespaces import REMOVED
from exchange.services.identity import removals
from exchange.services.identity.schema import DOCUMENT_BLOCKS, REMOVALS
from tests.exchange.services.identity.kyc.test_documents import PDF, send, upload
from tests.exchange.services.identity.passkey_device import Device
from tests.exchange.services.identity.public_rig import both_factors, public_venue
from tests.exchange.services.identity.sign_in.test_passkeys import add, sign_in


@pytest.mark.promise(
    "venue/security.md", "A removed passkey or document does not return with an old store"
)
@pytest.mark.slow
async def test_an_old_store_brings_back_no_removed_passkey_or_document(tmp_path):
    async with public_venue(tmp_path) as v:
        removed, kept = Device(), Device()
        for device in (removed, kept):
            await add(v, device)
        mistake = (await send(v.own, PDF, uploadId="first"))["id"]
        document = await upload(v.own, PDF)
        folder = v.context("identity").data_dir
        await v.stop("identity")
        shutil.copytree(folder, tmp_path / "backup")
        await v.restart("identity")

        await v.own.delete(f"/kyc/documents/{mistake}")
        await send(v.own, PDF, uploadId="first", status=400)
        passkey = (await v.own.get("/me/login"))["passkeys"][0]["id"]
        await v.own.post(f"/me/passkeys/{passkey}/removal", await both_factors(v))
        await v.admin.delete_record(REMOVED, passkey)  # as a log that went back
        await v.restart("identity")

        await v.stop("identity")
        shutil.rmtree(folder)
        shutil.copytree(tmp_path / "backup", folder)
        await v.restart("identity")
        await sign_in(v, removed, 401)
        await sign_in(v, kept)
        assert [one["id"] for one in (await v.own.get("/kyc/documents"))["documents"]] == [document]
        ctx = v.context("identity")
        store = ctx.stores[0]
        assert {row.document for row in await store.rows(DOCUMENT_BLOCKS.select())} == {document}

        await removals.sweep(ctx, store, time.time() + removals.KEPT_S + 1)
        assert not await store.rows(REMOVALS.select())
        assert not await v.admin.list_records(REMOVED)
