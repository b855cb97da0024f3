"""The layouts of the published sanctions lists, with placeholder names."""

from __future__ import annotations

import pytest

from exchange.files import sanctions
from exchange.files.sanctions import SanctionsEntry, merged, published

NULLS = "-0- ," * 7
LISTS = {
    "ofac csv": f"""1,"EXAMPLE, Person","individual","SDGT",{NULLS}"DOB 1 Feb 1970; a.k.a. 'Alias'."
\x1a""",
    "ofac xml": """<sdnList xmlns="urn:example"><sdnEntry><uid>1</uid><firstName>Person</firstName>
        <lastName>EXAMPLE</lastName><sdnType>Individual</sdnType>
        <akaList><aka><uid>9</uid><lastName>Alias</lastName></aka></akaList><dateOfBirthList>
        <dateOfBirthItem><uid>1999</uid><dateOfBirth>01 Feb 1970</dateOfBirth></dateOfBirthItem>
        </dateOfBirthList></sdnEntry></sdnList>""",
    "un xml": """<?xml version="1.0" encoding="UTF-8"?><CONSOLIDATED_LIST><INDIVIDUALS><INDIVIDUAL>
        <DATAID>7</DATAID><FIRST_NAME>PERSON</FIRST_NAME><SECOND_NAME>EXAMPLE</SECOND_NAME>
        <REFERENCE_NUMBER>1</REFERENCE_NUMBER><LISTED_ON>2001-01-25</LISTED_ON>
        <INDIVIDUAL_ALIAS><ALIAS_NAME>Alias; Alias</ALIAS_NAME></INDIVIDUAL_ALIAS>
        <INDIVIDUAL_DATE_OF_BIRTH><YEAR>1970</YEAR></INDIVIDUAL_DATE_OF_BIRTH>
        </INDIVIDUAL></INDIVIDUALS><ENTITIES/></CONSOLIDATED_LIST>""",
    "eu csv": "fileGenerationDate;Entity_LogicalId;Entity_SubjectType;NameAlias_WholeName;"
    "BirthDate_BirthDate\n23/10/2026;1;P;Person Example;\n23/10/2026;1;P;Alias;\n"
    "23/10/2026;1;P;;1970-02-01\n",
    "eu xml": """<export xmlns="urn:example"><sanctionEntity logicalId="1">
        <subjectType code="person"/><nameAlias wholeName="Person Example"/>
        <nameAlias wholeName="Alias"/>
        <birthdate circa="false" birthdate="1970-02-01" year="1970"/></sanctionEntity></export>""",
    "uk ofsi": "Last Updated,01/09/2026\nName 6,Name 1,DOB,Group Type,Group ID\n"
    "EXAMPLE,Person,00/00/1970,Individual,1\nAlias,,,Individual,1\n",
    "uk csv": "Report Date: 08-Oct-2026\nLast Updated,Unique ID,OFSI Group ID,Name 6,Name 1,"
    "Name non-latin script,Designation Type,D.O.B\n"
    "04/08/2026,1,77,EXAMPLE,Person,Alias,Individual,dd/mm/1970\n",
    "uk xml": """<Designations><Designation><UniqueID>1</UniqueID><Names><Name><Name1>Person</Name1>
        <Name6>EXAMPLE</Name6></Name><Name><Name6>Alias</Name6></Name></Names>
        <IndividualEntityShip>Individual</IndividualEntityShip><IndividualDetails><Individual>
        <DOBs><DOB>dd/mm/1970</DOB></DOBs></Individual></IndividualDetails></Designation></Designations>""",
    "opensanctions csv": '"id","schema","name","aliases","birth_date","countries"\n'
    '"1","Person","Person Example","Alias;Person Example","1970-02-01;1970",""\n',
    "opensanctions json": '{"id": "1", "schema": "Person", "target": true, "properties": '
    '{"name": ["Person Example"], "alias": ["Alias"], "birthDate": ["1970"]}}\n'
    '{"id": "2", "schema": "Address", "target": false, "properties": {"name": ["Street"]}}\n',
}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("layout", LISTS)
def test_every_layout_gives_the_same_person(layout, encoding):
    name, rows = published(LISTS[layout].replace("\n", "\r\n").encode(encoding))
    (entry,) = merged(rows)
    words = [sorted(name.lower().replace(",", "").split()) for name in entry.names]
    assert (name, words) == (layout.split()[0], [["example", "person"], ["alias"]])
    assert (entry.reference, entry.kind, entry.birth_years) == ("1", "person", (1970, 1970))


@pytest.mark.parametrize("layout", LISTS)
def test_a_download_that_was_cut_short_is_refused(layout):
    text = LISTS[layout].rstrip("\x1a\n")
    with pytest.raises(ValueError, match=r"download it again|is not an entity"):
        merged(
            published(
                (LISTS[layout].rstrip("\x1a") * layout.startswith("ofac c") + text[:-15]).encode()
            )[1]
        )


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("<!DOCTYPE html><html>Service unavailable</html>", "is a web page"),
        ("<Sanctions/>", "has the XML root Sanctions"),
    ],
)
def test_other_documents_are_refused(text, problem):
    with pytest.raises(ValueError, match=problem):
        published(text.encode())


@pytest.mark.parametrize("text", ["name,id\nExample,1\n", "", 'name\n"open'])
def test_other_tables_are_left_to_the_table_reader(text):
    assert published(text.encode()) is None


@pytest.mark.parametrize(
    ("births", "years"),
    [
        (["DOB 1960 to 1962", "DOB 03 Mar 1958"], (1958, 1962)),
        (["circa 1960"], (1957, 1963)),
        (["1348-01-01", "unknown"], (0, 0)),
    ],
)
def test_birth_years_cover_all_that_a_list_allows(births, years):
    assert SanctionsEntry("", [], births=births).birth_years == years


def test_too_many_names_are_refused(monkeypatch):
    monkeypatch.setattr(sanctions, "NAMES_MAX", 2)
    with pytest.raises(ValueError, match="more than 2 names"):
        merged([SanctionsEntry("", ["a", "b"]), SanctionsEntry("", ["c"])])


def test_the_consolidated_screening_list_is_read_and_ofacs_addresses_are_named():
    name, rows = published(
        b"source,entity_number,type,name,alt_names,dates_of_birth\n"
        b"SDN,7,Individual,Ivo Primer,I. Primer; Ivo Vostok,1970-01-02\nDPL,,, KESTRA,,\n"
    )
    found = [(one.reference, one.names, one.birth_years) for one in merged(rows)]
    assert name == "us-csl"
    assert found == [
        ("7", ["Ivo Primer", "I. Primer", "Ivo Vostok"], (1970, 1970)),
        ("", ["KESTRA"], (0, 0)),
    ]
    with pytest.raises(ValueError, match="addresses, which has no names"):
        published(b'36,25,-0- ,"Town","Land",-0- \r\n')
