"""The steps of deploy/Dockerfile, and the programs that they leave. `make image` runs this."""

from __future__ import annotations

import tomllib

import pytest

from tests.conformance.dockerfile import build, copy_context
from tests.tidy_source import ROOT

pytestmark = [pytest.mark.conformance, pytest.mark.image, pytest.mark.timeout(3600)]

TRADE = """
exchange up --single --detach --no-services --data /lockstep/data/venue --port 7055
export EXCTL_ENDPOINTS=127.0.0.1:7055
exctl order submit --member alice ABC buy 10 100.00
exctl order submit --member bob ABC sell 10 100.00
cat /proc/[0-9]*/maps | grep -o '/opt/lockstep/.*/exchange/.*[.]so$' | sort -u
exchange down --data /lockstep/data/venue
"""
DUMP = """
export PGDATA=/tmp/db PGHOST=/tmp PGDATABASE=postgres
/opt/postgresql/bin/initdb --no-sync >&2
/opt/postgresql/bin/pg_ctl start -l /tmp/log -o '-k /tmp' >&2
psql -Atqc 'create table fills (); show server_version_num'
pg_dump --format=custom | pg_restore --file=-
"""


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    return build(ROOT / "deploy/Dockerfile", ROOT, tmp_path_factory.mktemp("image"))


def shell(image, lines):
    return image.run("sh", "-ec", lines, volume="/lockstep/data")


def test_the_context_has_every_module_and_nothing_compiled(tmp_path):
    copy_context(ROOT, ROOT / "deploy/Dockerfile.dockerignore", context := tmp_path / "context")
    listed = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["setuptools"]
    names = [f"{name}.py" for name in listed["py-modules"]]
    for name in names + listed["packages"]["find"]["include"]:
        assert list(context.glob(name)), name
    assert not [*context.rglob("*.so"), *context.glob(".*")]


def test_its_user_trades_on_the_native_modules(image):
    assert "Usage: exchange" in image.run(volume="/lockstep/data")
    assert shell(image, "id -u") == "10001\n"
    output = shell(image, TRADE)
    assert "filled" in output
    for module in ("_core", "_auxiliary", "_loop"):
        assert f"/{module}." in output


def test_it_has_curl_for_the_probes(image):
    assert " https " in shell(image, "curl --version")


def test_it_dumps_postgresql_18(image):
    version, dump = shell(image, DUMP).split("\n", 1)
    assert int(version) // 10_000 == 18
    assert "CREATE TABLE public.fills" in dump
