"""A withdrawal that was requested before its account was put on hold."""

from __future__ import annotations

import pytest

from exchange.client import ClientError
from tests.exchange.services.funding.rig import ANN, funded


@pytest.mark.promise("back-office/funding.md", "A KYC block bars approval, but not rejection")
async def test_it_cannot_be_approved_until_the_hold_ends(tmp_path):
    async with funded(tmp_path, "identity") as d:
        await d.wire("100")
        first, second = [await d.withdraw("10", asset="USD") for _ in range(2)]
        await d.staff("SetKycStatus", status="pending", **ANN)
        with pytest.raises(ClientError, match=f"{first} cannot be approved: .* is pending") as no:
            await d.review(first, "approve")
        assert no.value.reason == "KYC_REQUIRED"
        await d.reaches(first, "review")
        await d.review(second, "reject", note="on hold")
        await d.staff("SetKycStatus", status="approved", **ANN)
        assert (await d.review(first, "approve")).payment.state == "approved"
