"""What a node knows of itself for good."""

from __future__ import annotations

from pathlib import Path

import pytest

from exchange.errors import OperatorFault
from exchange.node.data.node_identity import DurableIdentity
from storage.data_directory import DataDirectory


def test_an_incarnation_belongs_to_a_directory(tmp_path: Path) -> None:
    with DataDirectory.open(tmp_path / "a", create=True) as data:
        facts = DurableIdentity(data.meta, 1)
        assert facts.incarnation > 0
        assert (facts.generation, facts.promised, facts.is_promoted) == (1, 0, False)
        facts.promise(7)
        assert DurableIdentity(data.meta, 1).incarnation == facts.incarnation
    with DataDirectory.open(tmp_path / "a", create=False) as data:
        assert DurableIdentity(data.meta, 1).promised == 7
    with DataDirectory.open(tmp_path / "b", create=True) as data:
        assert DurableIdentity(data.meta, 1).incarnation != facts.incarnation


def test_a_directory_of_an_older_generation_is_refused_by_name(tmp_path: Path) -> None:
    with DataDirectory.open(tmp_path / "a", create=True) as data:
        DurableIdentity(data.meta, 1)
        with pytest.raises(OperatorFault, match=r"generation 1.*generation = 2.*Move the"):
            DurableIdentity(data.meta, 2)


@pytest.mark.parametrize("configured", [1, 2])
def test_a_promoted_node_stays_one_whatever_is_configured(tmp_path: Path, configured: int) -> None:
    """With `generation = 2` written by hand it was a plain dr node, and nobody led."""
    with DataDirectory.open(tmp_path / "a", create=True) as data:
        DurableIdentity(data.meta, 1, is_dr=True).begin_generation(2, b"{}", "register")
        again = DurableIdentity(data.meta, configured, is_dr=True)
        assert (again.generation, again.is_promoted) == (2, True)
        assert data.meta.get("register") == b"{}"


def test_a_promoted_node_that_got_a_vote_is_none_any_more(tmp_path: Path) -> None:
    """Failing back makes it a data node, and later the dr node again: it follows then."""
    with DataDirectory.open(tmp_path / "a", create=True) as data:
        DurableIdentity(data.meta, 1, is_dr=True).begin_generation(2, b"{}", "register")
        facts = DurableIdentity(data.meta, 2)
        assert (facts.began_generation, facts.is_promoted) == (True, False)
        facts.lead_with_others()
        assert not DurableIdentity(data.meta, 2, is_dr=True).is_promoted


@pytest.mark.parametrize("is_dr", [False, True])
def test_who_was_not_promoted_starts_in_its_own_generation_only(
    tmp_path: Path, *, is_dr: bool
) -> None:
    """An old node.toml made it a promoted one, with a register of its own."""
    with DataDirectory.open(tmp_path / "a", create=True) as data:
        DurableIdentity(data.meta, 2, is_dr=is_dr)
        with pytest.raises(OperatorFault, match=r"generation 2.*write `generation = 2`"):
            DurableIdentity(data.meta, 1, is_dr=is_dr)
