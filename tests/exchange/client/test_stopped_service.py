"""A service that has just gone away is still registered."""

from __future__ import annotations

import pytest

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.api.v1.funding_service_pb2_grpc import FundingServiceStub
from exchange.client import UnavailableError
from tests.service_rig import venue


async def test_the_error_names_the_service_that_does_not_answer(tmp_path):
    async with venue(tmp_path, "funding") as v:
        client = await v.admin.service_client("funding")
        await v.stop("funding")
        client.timeout_s = 0.2
        with pytest.raises(UnavailableError, match="no funding service serves at") as told:
            await client.api(FundingServiceStub).ListWithdrawals(pb.ListWithdrawalsRequest())
        assert told.value.reason == "NOT_REACHED"
