"""Names of people and firms as comparable words: one script, and no legal form."""

from __future__ import annotations

import re
from typing import NamedTuple

from anyascii import anyascii
from cleanco.termdata import terms_by_country, terms_by_type

# cleanco has the abbreviations of most countries, but few forms in full, and few of the
# post-Soviet and Gulf forms that sanctions lists abound in.
_IN_FULL = re.compile(
    r"""\b(?:
      (?:(?:public|private|closed|open|non\ public)\ )?joint\ stock(?:\ company|\ society)?
    | (?:(?:public|private)\ )?limited[ ]
      (?:liability(?:\ company|\ partnership)?|company|partnership)
    | (?:company|society)\ with\ limited\ liability | with\ limited\ liability
    | free\ zone\ (?:company|establishment)
    | (?:federal\ )?state\ unitary\ enterprise
    | (?:obsh|obsc|tovar|tavar)\w+\ [sz]\ (?:ogran|obmez|abmez)\w+\ (?:otvet|v.dpov|adkaz)\w+
    | (?:(?:[oa]tkr|zakr|publ|nepubl|pr.vat)\w+\ )?
      a[ck]\w{1,4}onern\w+\ (?:obsh|obsc|tovar|tavar)\w+
    | (?:societe|sociedade?)[ ]
      (?:anon\w+|a\ responsabilite\ limitee|de\ responsabilidad\w*\ limitada)
    | societe\ par\ actions\ simplifiee | (?:de\ )?capital\ variable
    | societa\ (?:per\ azioni|a\ responsabilita\ limitata)
    | gesellschaft\ mit\ beschr\w+\ haftung | aktiengesellschaft | aktiebolag
    | (?:besloten|naamloze)\ vennootschap
    | spolka\ (?:akcyjna|z\ ograniczona\ odpowiedzialnoscia)
    | (?:anonim|limited)\ sirketi | youxian\ gongsi | kabushiki\ [gk]aisha
    )\b""",
    re.VERBOSE,
)
_MORE = (
    "ao pao nao jsc ojsc cjsc pjsc prjsc osoo too fgup fsue fze fzc fzco fzllc dmcc wll spc kscc "
    "pvt pty mbh se limitada berhad sdn"
)
_MORE_PHRASES = ("fz llc", "ltd sti", "de cv", "s de rl", "sal offshore", "sal off shore", "and co")
_NEVER_A_NAME = frozenset(
    ("ag", "bv", "co", "fze", "inc", "jsc", "llc", "llp", "ltd", "nv", "oao", "ooo", "plc", "zao")
)
_APOSTROPHES = str.maketrans("", "", "'`")
_INITIALS = re.compile(r"\b[a-z](?: [a-z]\b)+")
_SOUNDS = str.maketrans("eiouyjwqczpgx", "aaaaaavkksbkk", "h")
_REPEATS = re.compile(r"(.)\1+")


class Spelling(NamedTuple):
    """One normalised reading of a person's or firm's name, for sanctions screening.

    `is_firm`: it had a legal form, which `words` leaves out.
    """

    words: list[str]
    is_firm: bool = False


def words_of(name: str) -> list[str]:
    """A name as lower-case ASCII words."""
    plain = name if name.isascii() else anyascii(name)
    return re.findall(r"[a-z0-9]+", plain.lower().translate(_APOSTROPHES))


def _abbreviated(text: str) -> list[str]:
    return _INITIALS.sub(lambda letters: letters[0].replace(" ", ""), text).split()


_FORMS = frozenset(
    tuple(_abbreviated(" ".join(words_of(term))))
    for terms in (*terms_by_type.values(), *terms_by_country.values(), _MORE.split(), _MORE_PHRASES)
    for term in terms
)
_FORM_WORDS_MAX = max(map(len, _FORMS))
_FORM_EDGES = frozenset(word for form in _FORMS for word in (form[0], form[-1]))


def spellings(name: str) -> list[Spelling]:
    """A name without its legal form. Also with it, if that could be a name, as Ba or Teo."""
    words = words_of(name)
    text, in_full = _IN_FULL.subn(" ", " ".join(words))
    core = _abbreviated(" ".join(text.split()))
    removed: list[str] = []
    while len(core) > 1 and (core[0] in _FORM_EDGES or core[-1] in _FORM_EDGES):
        sizes = range(min(len(core) - 1, _FORM_WORDS_MAX), 0, -1)
        if size := next((size for size in sizes if tuple(core[-size:]) in _FORMS), 0):
            core, removed = core[:-size], removed + core[-size:]
        elif size := next((size for size in sizes if tuple(core[:size]) in _FORMS), 0):
            core, removed = core[size:], removed + core[:size]
        else:
            break
    if not core or not (in_full or removed):
        return [Spelling(words)] if words else []
    firm = Spelling([word for word in core if word not in {"and", "the"}] or core, is_firm=True)
    is_certain = in_full or any(len(word) > 3 or word in _NEVER_A_NAME for word in removed)  # noqa: PLR2004
    return [firm] if is_certain else [firm, Spelling(words)]


def sound_of(word: str) -> str:
    """A key that most transliterations of a word share."""
    return _REPEATS.sub(r"\1", word.translate(_SOUNDS))
