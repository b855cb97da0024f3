"""`exchange up` reports services that cannot start, and never an outdated error."""

from __future__ import annotations

import pytest

from cli.local.up import service_process
from tests.cli.conftest import exchange

TYPO = 'split = false\n[fix]\norder_path = "pyhton"\n'
NOT_RUNNING = "exchange: THE SERVICES ARE NOT RUNNING"


@pytest.fixture
def up(tmp_path):
    """Runs `exchange up --detach` with a services.toml."""

    def run(settings, *options):
        (tmp_path / "services.toml").write_text(settings)
        return exchange("up", "--single", "--detach", "--port=0", f"--data={tmp_path}", *options)

    yield run
    assert exchange("down", f"--data={tmp_path}").returncode == 0


@pytest.mark.slow
def test_a_typo_is_reported_until_it_is_corrected(up):
    first = up(TYPO, "--edition=0.6", "--auth")
    assert first.returncode == 5
    assert NOT_RUNNING in first.stderr
    assert "pyhton" in first.stderr

    second = up(TYPO.replace("pyhton", "natvie"))
    assert second.returncode == 5
    assert "natvie" in second.stderr
    assert "pyhton" not in second.stdout + second.stderr

    third = up(TYPO.replace("pyhton", "python"))
    assert (third.returncode, third.stderr) == (0, "")
    assert "console: " in third.stdout
    assert "exctl user invite" in third.stdout


@pytest.mark.slow
def test_before_edition_0_5_the_exit_code_stays_0(up):
    done = up(TYPO, "--edition=0.4")

    assert done.returncode == 0
    assert NOT_RUNNING in done.stderr


@pytest.mark.slow
def test_an_error_of_one_service_is_reported_only_at_the_start(up):
    settings = 'split = false\n[web]\nlisten = "127.0.0.1;0"\n'
    first = up(settings, "--edition=0.6")
    assert first.returncode == 5
    assert "exchange: misconfigured service web" in first.stderr

    second = up(settings)
    assert second.returncode == 0
    assert "127.0.0.1;0" not in second.stdout + second.stderr


@pytest.mark.parametrize(
    ("status", "logged", "cause"),
    [
        (1, "INFO starting\nexchange: two\nlines\n", "two\nlines"),
        (1, "Traceback:\nKeyError: 1\n", "KeyError: 1"),
        (1, "", "their process exited with status 1"),
        (0, "INFO stopped\n", "their process exited with status 0"),
        (-9, "INFO running\n", "their process was killed by signal 9"),
    ],
)
def test_the_cause_of_an_exit_is_never_that_of_an_earlier_process(tmp_path, status, logged, cause):
    log, earlier = tmp_path / "services.log", "exchange: an earlier error\n"
    log.write_text(earlier + logged)

    assert service_process._exit_cause(status, log, len(earlier)) == cause  # noqa: SLF001
