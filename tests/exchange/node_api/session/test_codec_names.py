"""A node that takes no orders still keeps its codec's names current, ready for a failover."""

from __future__ import annotations

from unittest import mock

import pytest

from exchange.api.v1.admin_service_pb2 import CreateAccountRequest
from exchange.api.v1.cluster_service_pb2 import GetStatusRequest
from exchange.rpc.translate.order_codec import NATIVE
from tests.exchange.node_api.venue import OPERATOR


async def test_a_status_call_copies_only_the_new_names(venue):
    if venue.server.codec_name != NATIVE:
        pytest.skip("needs the native codec")
    request = CreateAccountRequest(request_id="a", member="m1", name="new")
    await venue.admin.CreateAccount(request, metadata=OPERATOR)
    directory = venue.core.directory
    with mock.patch.object(directory, "named_from", wraps=directory.named_from) as copied:
        await venue.cluster.GetStatus(GetStatusRequest())
    assert copied.call_args_list[-1] == mock.call(directory.named_count - 1)
