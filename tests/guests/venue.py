"""The manual's venue on the guests, as its operator sees it from the desk."""

from __future__ import annotations

import json
import re
import secrets
import shutil
import sys
import time

from tests.conformance.runbook_site import poll
from tests.guests.acme import DIRECTORY, ROOT_FILE
from tests.guests.handbook import SECOND_PERSON, block, commands
from tests.guests.load import KINDS
from tests.guests.machines import DOMAIN, GUESTS, PUBLIC_NAME
from tests.guests.outside import SECRET_FILE
from tests.released_build import ROOT

ENDPOINTS = ",".join(f"{name}.{DOMAIN}:7001" for name in GUESTS)


def first_commands():
    """The handbook's, from `exchange init` to an open market."""
    return [
        *commands("install", "Steps").splitlines(),
        *commands("go-public", "Steps", [2, 4, 5]).splitlines(),
    ]


class GuestVenue:
    def __init__(self, site):
        self.site, self.folder = site, site.folder

    def use_wheel(self, wheel):
        """What `make wheel` would leave."""
        shutil.rmtree(self.folder / "dist", ignore_errors=True)
        (self.folder / "dist").mkdir()
        return shutil.copy(wheel, self.folder / "dist")

    def install(self):
        """Run the manual's commands after `make wheel`. Returns the output."""
        init, *steps = first_commands()
        output = self.site.shell("\n".join([f"{init} --acme-server {DIRECTORY}", *steps])).stdout
        self.site.start("prometheus", "desk", *block("install", "sh").split())
        return output + self.site.shell("exctl doctor", check=False).stdout

    def get(self, host, path):
        """Through the Caddy of one host, with only the ACME server's root trusted."""
        address = self.site.net.network.addresses[host]
        options = f"--silent --fail --cacert {ROOT_FILE} --resolve {PUBLIC_NAME}:443:{address}"
        return self.site.shell(f"curl {options} https://{PUBLIC_NAME}{path}", check=False).stdout

    def prometheus(self, query):
        command = f"curl -s 127.0.0.1:9090/api/v1/query --data-urlencode 'query={query}'"
        answer = json.loads(self.site.shell(command, check=False).stdout or "{}")
        return [row["metric"] for row in answer.get("data", {}).get("result", ())]

    def database_members(self):
        command = commands("alerts", "The database is down").splitlines()[-1]
        return json.loads(self.site.shell(f"{command} -f json").stdout)

    def database_primary(self):
        return next(row["Host"][0] for row in self.database_members() if row["Role"] == "Leader")

    def approved(self, words):
        """Run an `exctl` command that needs a second person. Returns its output."""
        first = self.site.shell(f"exctl -o json {words}", check=False)
        if first.returncode:
            name = re.search(r"APPROVAL_REQUIRED.*?\b([0-9a-f]{16,})\b", first.stderr)
            assert name, first.stderr
            self.site.shell(f"exctl {SECOND_PERSON} approval approve {name[1]}")
        return first.stdout

    def open_for_business(self):
        """Add a custodian, and two members with money and API keys."""
        (self.folder / SECRET_FILE).write_text(secrets.token_hex(16))
        with (self.folder / "prod/services/services.toml").open("a") as settings:
            settings.write("\n" + block("deposits", "toml"))
        self.site.shell(commands("upgrade", "Changing a setting"))
        self.site.shell("exctl pki issue prod/pki operator second")
        self.approved("approval require none")
        (self.folder / "members.csv").write_text(
            "Name,Type,Currency,Deposit\ndealer,cash,USDT,1000000\nbroker,cash,ETH,1000\n"
        )
        self.site.shell("exctl member import members.csv")
        self.site.shell(
            "exctl funding set BTC --custodian vault --network ETH --auto-limit 100 "
            "--address-delay-hours 0 --confirmations 0"
        )
        for member in "dealer", "broker":
            self.site.shell(f"exctl user add {member}-desk --role broker --member {member}")
            key = self.site.exctl(f"apikey create --user {member}-desk --scope trade,operate")
            (self.folder / f"{member}.key").write_text(f"{key['key']}:{key['secret']}")

    def start_load(self):
        (self.folder / "stop").unlink(missing_ok=True)
        (self.folder / "acknowledged").write_text("")
        desk = self.site.net.network.addresses["desk"]
        command = "env", f"PYTHONPATH={ROOT}", sys.executable, "-m", "tests.guests.load"
        self.site.start("load", "desk", *command, desk, ENDPOINTS)
        self.await_everything(time.time())

    def acknowledgements(self, kind):
        lines = (self.folder / "acknowledged").read_text()
        return [float(at) for at in re.findall(rf"(?m)^{kind} (\S+)$", lines)]

    def await_everything(self, since):
        """Until requests of each kind that began after `since` have been acknowledged."""
        load = self.site.processes["load"]

        def waiting():
            return [x for x in KINDS if sum(at > since for at in self.acknowledgements(x)) < 2]

        poll(lambda: not waiting() or load.poll() is not None, waiting)
        assert load.poll() is None, self._load_output()

    def longest_pauses(self, since):
        """By kind, the longest time without an acknowledgement that ended after `since`."""
        pauses = {}
        for kind in KINDS:
            times = [since, *(at for at in self.acknowledgements(kind) if at > since)]
            pauses[kind] = round(max(map(float.__sub__, times[1:], times, strict=False)), 1)
        return pauses

    def stop_load(self):
        """It compares the venue with all that was acknowledged."""
        (self.folder / "stop").touch()
        status = self.site.processes["load"].wait(600)
        assert status == 0, self._load_output()

    def _load_output(self):
        """The desk's log ends with a warning for each session that a failure has left open."""
        return (self.folder / "desk.log").read_text().split("Unclosed client session")[0][-5000:]
