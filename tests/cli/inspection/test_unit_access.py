"""`exchange config check` as root finds what the unit's user and sandbox cannot use."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import pytest
from click.testing import CliRunner

from cli.deployment.host_parts import UNITS
from cli.exchange import main

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as another user")
UID = 64_123
FIRST_FREE_PORT = Path("/proc/sys/net/ipv4/ip_unprivileged_port_start")


@pytest.fixture
def image(tmp_path):
    """A root file system with the units, as an installer fills it with DESTDIR."""
    tmp_path.chmod(0o755)
    shutil.copytree(UNITS, tmp_path / "etc/systemd/system")
    return tmp_path


def check(image, text, code, file="services/services.toml"):
    config = image / "var/lib/lockstep" / file
    config.parent.mkdir(parents=True, exist_ok=True)
    config.write_text(text)
    for path in (config.parent, config):
        os.chown(path, UID, UID)
    result = CliRunner().invoke(main, ["config", "check", str(config)])
    assert result.exit_code == code, (result.output, result.exception)
    assert (os.geteuid(), os.getegid()) == (0, 0)
    return result.output


def drop_in(image, text):
    (folder := image / "etc/systemd/system/lockstep-services.service.d").mkdir(exist_ok=True)
    (folder / "own.conf").write_text(f"[Service]\n{text}\n")


def secret(path, mode=0o755):
    path.parent.mkdir(parents=True)
    path.parent.chmod(mode)
    path.write_text("secret")
    return path


def test_it_says_as_whom_it_checks(image):
    output = check(image, 'data_dir = "data"', 0)
    assert f"checked as user {UID}, with the restrictions of lockstep-services.service" in output


def test_a_privileged_port_needs_the_capability(image):
    if int(FIRST_FREE_PORT.read_text()) <= 443:
        pytest.skip("any user may bind port 443 here")
    text = '[web]\nlisten = "127.0.0.1:443"'
    assert f"web.listen: user {UID} cannot listen on port 443" in check(image, text, 2)
    node = 'data_dir = "data"\nlisten = "127.0.0.1:443"'
    assert "cannot listen on port 443" in check(image, node, 2, "n1/node.toml")
    drop_in(image, "AmbientCapabilities=CAP_NET_BIND_SERVICE")
    check(image, text, 0)


def test_a_key_in_a_folder_of_root_cannot_be_read(image):
    key = secret(image / "etc/keys/token", 0o700)
    text = f'cluster.token_file = "{key}"'
    assert f"cluster.token_file: user {UID} cannot read {key}" in check(image, text, 2)
    key.parent.chmod(0o755)
    check(image, text, 0)


def test_a_home_is_hidden_also_behind_a_link(image):
    (link := image / "etc/token").symlink_to(secret(image / "home/anna/token"))
    text = f'cluster.token_file = "{link}"'
    assert "ProtectHome of lockstep-services.service hides /home/anna" in check(image, text, 2)
    drop_in(image, "ProtectHome=read-only")
    check(image, text, 0)


def test_a_data_directory_elsewhere_must_be_writable(image):
    (disk := image / "mnt/disk").mkdir(parents=True)
    text = f'data_dir = "{disk}/data"'
    assert "ReadWritePaths" in check(image, text, 2)
    drop_in(image, "ReadWritePaths=/mnt/disk")
    assert f"data_dir: user {UID} cannot write to {disk}" in check(image, text, 2)
    os.chown(disk, UID, UID)
    check(image, text, 0)
