"""The manual's deployment on hosts with TLS. The other runbooks are in `test_runbooks_*.py`."""

from __future__ import annotations

from functools import partial

import pytest

from tests.conformance.runbook_machines import machines
from tests.conformance.runbook_site import Site, blocks, desk_and_hosts, poll, quoted

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(1200)]


@pytest.fixture
def site(tmp_path):
    with desk_and_hosts(tmp_path, "abc") as net:
        yield Site(net)


def test_the_scripts_make_a_venue_that_backs_up_reloads_and_fails_over(tmp_path):
    with machines(tmp_path, "abc") as site:
        assert "#invitation=ada:" in site.install()
        for host in "abc":
            site.shell(f"ssh {host} sudo sh < prod/install/{host}.sh")
            paths = (tmp_path / host).glob("[ev]*/**/lockstep/**/*.key")
            keys = [path.stat() for path in paths if not path.is_symlink()]
            assert {(one.st_uid > 0, one.st_mode & 0o777) for one in keys} == {(True, 0o600)}
        site.start_trading("a:7001,b:7001,c:7001")
        site.shell("systemctl start lockstep-backup", "c")
        assert {one["check"] for one in site.findings()} <= {
            "second-approver",
            "order-rate",
            "runaway-limits",
            "host-loss",
            "day-ends",
            "aml",
            "margin-prices",
            "liabilities",
        }

        pids = {one["pid"] for one in site.services().values()}
        site.systemctl("reload", "n1")
        site.shell("systemctl reload lockstep-services", "c")
        poll(lambda: "n1.pem has changed" in site.log("a", "node@n1"))
        poll(lambda: site.log("c", "services").count("services.pem has changed") >= len(pids))
        assert {one["pid"] for one in site.services().values()} == pids
        site.kill_primary()
        assert site.stop_trading() == []


def test_an_installed_venue_is_encrypted_while_it_trades(tmp_path):
    page = "encryption.md"
    copy_key, encrypt, for_backups = blocks(page, "## A running venue under systemd")
    with machines(tmp_path, "abc") as site:
        site.install(encrypted=False)
        site.start_trading("a:7001,b:7001,c:7001")
        site.shell(quoted(page, "exctl encryption keygen master.key"))
        for host in "abc":
            site.shell(copy_key.replace("HOST", host))
        for name, other in (("n1", "n2"), ("n2", "n1"), ("n3", "n1")):
            if site.primary() == name:
                site.exctl(f"cluster transfer {other} --reason encryption")
            site.shell(encrypt.replace("NAME", name), site.places[name])
            site.exctl("cluster wait --for 180s")
        site.shell(f"{for_backups}\nsystemctl start lockstep-backup", "c")
        assert not {one["check"] for one in site.findings()} & {"encryption", "backup", "health"}
        site.kill_primary()
        assert site.stop_trading() == []


def test_a_listener_on_another_host_gets_itch_or_is_shown_what_is_missing(site):
    site.shell("exchange init prod --hosts a,b,c --services c")
    for name, host in (("n1", "a"), ("n2", "b"), ("arbiter", "c")):
        site.start(name, host, "exchange", "serve", "--config", f"prod/{name}/node.toml")
    site.exctl("instrument add ABC --tick-size 1")
    own = site.net.network.addresses["c"]
    run = ["exchange", "service", "run", "itch", "--config=prod/services/services.toml"]
    run += [
        f"--set=itch.{x}" for x in (f"interface={own}", "ttl=1", f'allowed_sources=["{own}/24"]')
    ]
    listen = partial(
        site.shell, "exctl itch listen --limit 1 --tls-ca prod/pki/ca.pem", check=False
    )

    site.start("services", "c", *run)
    poll(lambda: "itch.replay_listen" in listen().stderr)
    more = f"--set=itch.replay_listen={own}:9001", f"--set=itch.snapshot_listen={own}:9002"
    site.start("services", "c", *run, *more)
    assert "type=" in poll(lambda: listen().stdout, listen)
