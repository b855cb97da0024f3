"""What the guests are made from: Debian with Python, and mirrors of the packages that they install.

All of it is downloaded once into build/guests, because the guests have no route out.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

from tests.conformance.dockerfile import install_python
from tests.conformance.judges import missing, program
from tests.released_build import ROOT

CACHE = ROOT / "build/guests"
EMPTY_ROOT, MIRROR, TOOLS = CACHE / "root", CACHE / "mirror", CACHE / "tools"
BASE_PACKAGES = "systemd,systemd-sysv,dbus,iproute2,procps,sudo"
MIRRORED_PACKAGES = (
    *("ca-certificates", "caddy", "etcd-client", "etcd-server", "patroni"),
    *("postgresql", "postgresql-client", "python3-etcd"),
)
TOOL_PACKAGES = "libsystemd-shared", "pebble", "systemd-container"
"""These run outside the guests."""
PATRONI = CACHE / "patroni"
PATRONI_PACKAGES = "patroni", "python3-etcd", "etcd-server", "etcd-client"


def _run(*command, **options):
    done = subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, **options
    )
    assert not done.returncode, f"{command}\n{done.stdout[-3000:]}\n{done.stderr[-3000:]}"
    return done.stdout


def _make_once(folder, fill):
    if not folder.exists():
        partial = folder.with_suffix(".partial")
        shutil.rmtree(partial, ignore_errors=True)
        partial.mkdir(parents=True)
        fill(partial)
        partial.rename(folder)


def _bootstrap(root):
    listing = program("apt-get"), "indextargets", "--format", "$(REPO_URI)", "Label: Debian"
    mirrors = _run(*listing).split() or missing("apt knows no Debian mirror: run apt-get update")
    debootstrap = program("debootstrap", Path("/usr/sbin")), "--variant=minbase"
    options = f"--include={BASE_PACKAGES}", "bookworm", root, mirrors[0]
    _run("unshare", "--mount", *debootstrap, *options)
    shutil.rmtree(root / "var/cache/apt/archives")
    install_python(root)


def _apt(*words, **options):
    """This machine's apt, with the sources and installed packages of the empty Debian."""
    places = (
        f"-oDir::State={EMPTY_ROOT}/var/lib/apt",
        f"-oDir::State::status={EMPTY_ROOT}/var/lib/dpkg/status",
        f"-oDir::Etc::sourcelist={EMPTY_ROOT}/etc/apt/sources.list",
        "-oDir::Etc::sourceparts=-",
        "-oDir::Cache::pkgcache=",
        "-oDir::Cache::srcpkgcache=",
    )
    _run("apt-get", "-qq", *places, *words, **options)


def _mirror_debian(folder):
    _apt("update")
    download = "--download-only", "--no-install-recommends", f"-oDir::Cache::archives={folder}"
    _apt("install", *download, *MIRRORED_PACKAGES)
    (folder / "Packages").write_text(_run(program("dpkg-scanpackages"), ".", cwd=folder))


def _unpack_tools(folder):
    _apt("download", *TOOL_PACKAGES, cwd=folder)
    for package in folder.glob("*.deb"):
        _run("dpkg-deb", "--extract", package, folder)


def _unpack_patroni(folder):
    (folder / "partial").mkdir()
    download = "--download-only", "--no-install-recommends", f"-oDir::Cache::archives={folder}"
    _run(program("apt-get"), "-qq", "install", "--reinstall", *download, *PATRONI_PACKAGES)
    for package in folder.glob("*.deb"):
        _run("dpkg-deb", "--extract", package, folder)
        package.unlink()


def unpacked_patroni():
    """A folder with Patroni, etcd, and those of their dependencies that this machine lacks."""
    _make_once(PATRONI, _unpack_patroni)
    return PATRONI


def build_wheel(folder):
    """The wheel of this tree, with its native modules."""
    _run(ROOT / "tools/make-wheel", folder)
    return next(folder.glob("lockstep_exchange-*.whl"))


def prepare(wheel):
    """Download whatever is not in the cache yet."""
    _make_once(EMPTY_ROOT, _bootstrap)
    _make_once(MIRROR / "debian", _mirror_debian)
    _make_once(TOOLS, _unpack_tools)
    target = MIRROR / "python"
    pip = sys.executable, "-m", "pip", "wheel", "--quiet", f"--wheel-dir={target}"
    _run(*pip, f"--find-links={target}", f"--constraint={ROOT}/requirements.lock", f"{wheel}[all]")
    (target / wheel.name).unlink()
