"""Page tokens: what was encoded comes back, what was not is refused, whatever the bytes."""

from __future__ import annotations

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from exchange.errors import ClientFault
from exchange.rpc.translate.page_token import (
    PAGE_SIZE_MAX,
    decode_named_token,
    decode_page_token,
    encode_page_token,
    join_ids,
    page_size,
    split_ids,
)
from tests.strategies import CHARACTERS

FILTERS = st.tuples(st.integers(0, 9), st.text(CHARACTERS, max_size=8), st.booleans())


@given(st.integers(1, (1 << 64) - 1), FILTERS)
def test_token_comes_back(after: int, filters: tuple[object, ...]) -> None:
    assert decode_page_token(encode_page_token(after, *filters), *filters) == after


@given(
    st.lists(st.integers(0, (1 << 32) - 1), min_size=3, max_size=3),
    st.text(CHARACTERS, max_size=32),
)
def test_three_ids_and_a_name_come_back(ids: list[int], name: str) -> None:
    token = encode_page_token(join_ids(*ids), "list", name=name)
    after, rest = decode_named_token(token, "list")
    assert (split_ids(after, 3), rest) == (tuple(ids), name)


@given(st.integers(1, 99), FILTERS, FILTERS)
def test_token_of_other_filters_is_refused(
    after: int, filters: tuple[object, ...], others: tuple[object, ...]
) -> None:
    assume(filters != others)

    with pytest.raises(ClientFault, match="page_token"):
        decode_page_token(encode_page_token(after, *filters), *others)


@given(st.text(CHARACTERS, min_size=1))
def test_any_other_text_is_refused(token: str) -> None:
    with pytest.raises(ClientFault, match="page_token"):
        decode_page_token(token, "list")


def test_page_size_has_a_default_and_a_bound() -> None:
    assert (page_size(0), page_size(7), page_size(PAGE_SIZE_MAX)) == (100, 7, 1000)
    with pytest.raises(ClientFault, match="page_size"):
        page_size(PAGE_SIZE_MAX + 1)
