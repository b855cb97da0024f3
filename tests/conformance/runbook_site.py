"""What the runbook tests share: the manual's commands, an operator's desk, and a load."""

from __future__ import annotations

import json
import os
import re
import sys
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from textwrap import dedent

import pytest

from tests.conformance.hosts import hosts
from tests.released_build import ROOT
from tests.waiting import until

poll = partial(until, seconds=180, every=1)
LOAD = Path(__file__).with_name("runbook_load.py")
STORES = "fix", "funding", "identity", "clearing", "orders"


def _page(name):
    return (ROOT / "docs/reference" / name).read_text().replace(".example.com", "")


def quoted(page, start):
    """The first command in a page of the reference that starts so."""
    return re.search(rf"(?m)(?:^|`)({re.escape(start)}[^`#\n]*)", _page(page))[1]


def blocks(page, heading):
    """The shell blocks between a heading and the next. Hosts lose their domain."""
    text = re.split(r"\n\n##+ ", _page(page).split(f"\n{heading}\n")[1])[0]
    return [dedent(one) for one in re.findall(r"(?s)```sh\n(.*?) *```", text)]


class Site:
    """Hosts, and the operator's desk, which has the venue's folder `prod` and the members."""

    def __init__(self, net):
        self.net, self.folder, self.processes = net, net.folder, {}

    def shell(self, lines, host="desk", check=True):
        return self.net.run(host, "bash", "-ec", lines, check=check)

    def exctl(self, words, check=True):
        return json.loads(self.shell(f"exctl -o json {words}", check=check).stdout or "{}")

    def stop(self, name):
        if process := self.processes.pop(name, None):
            process.terminate()
            process.wait()

    def start(self, name, host, *command):
        self.stop(name)
        self.processes[name] = self.net.start(host, *command)

    def kill(self, name):
        self.processes[name].kill()

    def services(self):
        return {x["name"]: x for x in self.exctl("service list", check=False).get("services", ())}

    def primary(self):
        return self.exctl("status", check=False)["register"]["primary"]

    def findings(self):
        return self.exctl("doctor", check=False)["findings"]

    def wait_healthy(self, but=None):
        """`but` is part of an alarm that may be raised."""

        def are_healthy():
            rows = self.services()
            return {"web", *STORES} <= rows.keys() and all(
                one["state"] == "running"
                and (one["healthy"] or (but and all(but in alarm for alarm in one["alarms"])))
                for one in rows.values()
            )

        self.exctl("cluster wait --for 180s")
        poll(are_healthy, self.services)

    def start_trading(self, endpoints):
        self.endpoints = endpoints
        self.exctl("instrument add ABC --tick-size 1 --reference-price 100")
        (self.folder / "members.csv").write_text(
            "Name,Type,Currency,Deposit\nalice,margin,USD,9000000\nbob,margin,USD,9000000\n"
        )
        self.shell("exctl member import members.csv; exctl session open")
        self.shell("for name in alice bob; do exctl pki issue prod/pki member $name; done")
        self.shell("touch acknowledged refused")
        self.start("load", "desk", sys.executable, LOAD, "trade", endpoints)
        self.trades()

    def _noted(self, file):
        return dict(re.findall(r"(\S+) (.*)\n", (self.folder / file).read_text()))

    @property
    def acknowledged(self):
        """Order ids by client order id, oldest first."""
        return {name: int(number) for name, number in self._noted("acknowledged").items()}

    @property
    def refused(self):
        """Reasons by client order id."""
        return self._noted("refused")

    @property
    def rounds(self):
        return sum(name.startswith("sell") for name in self.acknowledged)

    def trades(self):
        before, load = self.rounds, self.processes["load"]
        poll(lambda: self.rounds > before + 3 or load.poll() is not None, lambda: self.refused)
        assert load.poll() is None, (self.folder / "desk.log").read_text()

    def kill_primary(self):
        self.exctl("cluster wait --for 180s")
        self.kill(name := self.primary())
        self.trades()
        assert self.primary() != name
        return name

    def stop_trading(self):
        """Check that the venue has no order but the acknowledged ones. Returns those it lacks."""
        (self.folder / "stop").touch()
        assert self.processes["load"].wait() == 0, (self.folder / "desk.log").read_text()
        report = json.loads(self.shell(f"{sys.executable} {LOAD} report {self.endpoints}").stdout)
        acknowledged, kept = self.acknowledged, dict(report["history"])
        assert len(kept) == len(report["history"])
        assert len(set(acknowledged.values())) == len(acknowledged)
        assert kept.items() <= acknowledged.items()

        rests, buys, sells = (
            [name for name in acknowledged if name in kept and name.startswith(kind)]
            for kind in ("rest", "buy", "sell")
        )
        # If half of a pair was lost, the newest order of the other side rests at 100.
        pairs = min(len(buys), len(sells))
        live = [[name, kept[name]] for name in (*rests, *buys[pairs:], *sells[pairs:])]
        assert sorted(report["live"]) == sorted(live), (report["live"], live)
        assert re.search(rf"alice +ABC +{pairs}\b", self.shell("exctl positions").stdout)
        return [name for name in acknowledged if name not in kept]


@contextmanager
def desk_and_hosts(folder, names):
    with pytest.MonkeyPatch.context() as patch, hosts(folder, "desk", *names) as net:
        patch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
        patch.setenv("EXCTL_CONFIG", str(folder / "exctl.toml"))
        patch.setenv("EXCTL_TIMEOUT", "120")
        yield net
