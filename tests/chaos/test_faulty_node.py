"""The faults of `faulty_node.py` still fit the code, which only long runs would show otherwise."""

from __future__ import annotations

from unittest import mock

import pytest

from tests.chaos import faulty_node


@pytest.mark.parametrize("fault", sorted(faulty_node.FAULTS.keys() - {"none"}))
def test_a_fault_replaces_only_names_that_exist(fault, monkeypatch):
    replace = mock.Mock()
    monkeypatch.setattr(faulty_node, "replace", replace)

    faulty_node.FAULTS[fault]()

    assert replace.called
    for call in replace.call_args_list:
        owner, name, _ = call.args
        assert hasattr(owner, name)
