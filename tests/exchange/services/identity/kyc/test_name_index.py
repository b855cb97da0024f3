"""Which names match a listed one."""

from __future__ import annotations

import pytest

from exchange.services.identity.kyc.name_index import NameIndex

LISTED = {
    "Vostok Primer Marine": "",
    "TAVROLIN": "",
    "NORVIK GROUP LLC": "firm",
    "OOO KESTRA": "",
    "OBSHCHESTVO S OGRANICHENNOI OTVETSTVENNOSTYU MELVAR": "firm",
    "COMERCIAL JALSOR, S.A. DE C.V.": "firm",
    "EXAMPLE, Abdul Rahman": "person",
    "Primeru Ba": "",
    **{f"ZZ{number}Q GENERAL TRADING FZE": "firm" for number in range(30)},
}
INDEX = NameIndex([*LISTED], [*LISTED.values()])


@pytest.mark.parametrize(
    ("name", "first_word"),
    [
        ("MARINE, Vóstok Primer", "Vostok"),
        ("Восток Пример", "Vostok"),
        ("VostokPrimer-Marine", "Vostok"),
        ("Wostok Marine", "Vostok"),
        ("Marine", None),
        ("Harbour Marine", None),
        ("...", None),
        ("Tavrolin Limited", "TAVROLIN"),
        ("Tavrolin Co., Ltd.", "TAVROLIN"),
        ("Public Joint-Stock Company Tavrolin", "TAVROLIN"),
        ("Norvik Group Limited Liability Company", "NORVIK"),
        ("Kestra L.L.C.", "OOO"),
        ("Общество с ограниченной ответственностью «Кестра»", "OOO"),  # noqa: RUF001
        ("Melvar GmbH & Co. KG", "OBSHCHESTVO"),
        ("Comercial Jalzor Sociedad Anónima", "COMERCIAL"),
        ("Unrelated Limited Liability Company", None),
        ("LLC", None),
        ("General Trading LLC", None),
        ("Harbour General Trading FZE", None),
        ("Abdulrahman Example", "EXAMPLE,"),
        ("Primeru Third Ba", "Primeru"),
    ],
)
def test_the_index_finds_what_a_scan_finds(name, first_word):
    found = INDEX.search(name, 85)
    assert [[*LISTED][at].split()[0] for at, _ in found] == [first_word] * bool(first_word)
    assert found == INDEX.search(name, 85, scan=True)


def test_an_exact_name_comes_before_longer_ones():
    index = NameIndex(["Person Middle Example", "Person Example"])
    assert index.search("Example Person", 85) == [(1, 100), (0, 100)]
