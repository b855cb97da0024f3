"""Follow the handbook's pages on the guests, and compare the output with what they show."""

from __future__ import annotations

import re
import secrets
import time
from textwrap import dedent

from tests.guests.acme import DIRECTORY, ROOT_FILE
from tests.guests.machines import DOMAIN
from tests.manual.transcripts import agrees, shown
from tests.released_build import ROOT

SECOND_PERSON = "--cert prod/pki/second.pem --key prod/pki/second.key"
LOOKS = re.compile(
    r"exctl (status|doctor|dr status|funding stops|ledger balance-sheet)|curl|promtool|.* list$"
)
"""These change nothing, and are repeated until the venue has reached the state that is shown."""
SETTLING_S = 120
PRINTED_VALUES = {"ID": r"(?m)^id +(D\w+)$", "GAP": r"\((\S+Z/\S+Z)\)"}
"""The placeholders that a reader copies from an earlier command's output."""


def page(name, heading=None, steps=None):
    """A page with the guests' names; or the part under a heading; or some of its numbered steps."""
    text = (ROOT / f"docs/handbook/{name}.md").read_text().replace("example.com", DOMAIN)
    if heading:
        text = text.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    if steps:
        numbered = re.split(r"(?m)^\d+\. ", text)
        text = "".join(numbered[number] for number in steps)
    return text


def commands(name, heading=None, steps=None):
    """The commands alone, as a script."""
    return "\n".join(step.command for step in shown(page(name, heading, steps)))


def block(name, language, heading=None):
    """The first block that has no output beside it."""
    return dedent(re.search(rf"(?s)```{language}\n(.*?) *```", page(name, heading))[1])


class Reader:
    """An operator with one terminal, and a second person who approves at once.

    Other output than the page's goes into `differences`, and the reader finishes the task, so that
    the next one finds a repaired venue.
    """

    def __init__(self, site, hosts):
        self._site = site
        self._hosts = [f"{name}.{DOMAIN}" for name in hosts]
        self.values = {}
        self.differences = []
        (site.folder / "variables").write_text(f"export CURL_CA_BUNDLE={ROOT_FILE}")

    def follow(self, name, heading=None, steps=None):
        """Returns all the output."""
        transcript = list(shown(page(name, heading, steps)))
        assert transcript
        return "".join(map(self._take, transcript))

    def run(self, command):
        script = f"source variables; set +e; {{ {command}\n}} 2>&1; export -p >variables"
        output = self._site.shell(script).stdout
        for name, pattern in PRINTED_VALUES.items():
            if found := re.search(pattern, output):
                self.values[name] = found[1]
        if request := re.search(r"APPROVAL_REQUIRED.*?approve (\w+)", output):
            self._site.shell(
                "test -e prod/pki/second.pem || exctl pki issue prod/pki operator second"
            )
            self._site.shell(f"exctl {SECOND_PERSON} approval approve {request[1]}")
        return output

    def _take(self, step):
        command = self._filled_in(step.command)
        deadline = time.monotonic() + (SETTLING_S if LOOKS.match(command) else 0)
        while not agrees(step.output, output := self.run(command)):
            if time.monotonic() > deadline:
                self.differences.append(f"$ {command}\n{output}The page shows:\n{step.output}")
                break
            time.sleep(2)
        return output

    def _filled_in(self, command):
        for name, value in {**self.values, "HASH": secrets.token_hex(32)}.items():
            command = re.sub(rf"\b{name}\b", value, command)
        for separator in ", ":
            command = command.replace(separator.join(self._hosts[:3]), separator.join(self._hosts))
        if command.startswith("exchange init"):
            command += f" --acme-server {DIRECTORY}"
        return command
