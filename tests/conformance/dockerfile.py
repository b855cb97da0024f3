"""Run a Dockerfile's steps with chroot, on debootstrap roots that stand in for its base images.

Mounts exist only in the namespace of one command. Packages come from this machine's sources.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import ssl
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path
from string import Template

from tests.conformance.judges import missing, program

SUITE = "bookworm"
PYTHON = "ca-certificates", "netbase", "tzdata"
BASES = {
    "mambaorg/micromamba:2.3.2": (),
    "python:3.14-slim-bookworm": PYTHON,
    "python:3.14-bookworm": (*PYTHON, "g++", "make", "libssl-dev"),
}
"""The Debian packages for what each image has beyond a minimal system."""
INSTALL_PYTHON = (
    "micromamba create -qy -p /usr/local/python --override-channels -c conda-forge python=3.14"
    " && ln -s /usr/local/python/bin/python /usr/local/python/bin/python3.14 /usr/local/bin"
)
"""Debian 12 has no Python 3.14."""
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
PRIVATE = "nice", "unshare", "--mount", "--pid", "--ipc", "--fork", "--kill-child"
TRUSTED = "/run/machine-ca.pem"
ENTER = """
mount --bind "$0" "$0"
mount -t proc proc "$0/proc"
mount -t tmpfs -o mode=755 tmpfs "$0/dev"
for name in null zero full random urandom; do
  touch "$0/dev/$name"; mount --bind "/dev/$name" "$0/dev/$name"
done
ln -s /proc/self/fd "$0/dev/fd"; mkdir -m 1777 "$0/dev/shm"
"""
BUILDING = f"""
mount -t tmpfs tmpfs "$0/run"; cp "$1" "$0{TRUSTED}"; shift
cp /etc/hosts /etc/resolv.conf "$0/etc"
exec "$@"
"""
RUNNING = """
mount -t tmpfs tmpfs "$0/tmp"; mount --bind "$0/$1" "$0/$1"; shift
mount -o remount,bind,ro "$0"; ip link set lo up
exec "$@"
"""


def instructions(text):
    """Each one's keyword and arguments."""
    lines = [line for line in text.splitlines() if line.strip()[:1] not in {"", "#"}]
    return [line.split(maxsplit=1) for line in "\n".join(lines).replace("\\\n", "").splitlines()]


def is_ignored(path, patterns):
    """As in .dockerignore: the last pattern that matches the path or a parent decides."""
    wildcards = {"**/": "(.*/)?", "**": ".*", "*": "[^/]*", "?": "[^/]"}
    for pattern in reversed(patterns):
        parts = re.split(r"(\*\*/?|[*?])", pattern.removeprefix("!").strip("/"))
        if re.fullmatch("".join(wildcards.get(x, re.escape(x)) for x in parts) + "(/.*)?", path):
            return not pattern.startswith("!")
    return False


def copy_context(source, ignore_file, target):
    """Copy what `docker build` would get. Nothing below an ignored folder can be let in again."""
    patterns = re.findall(r"(?m)^ *([^#\s].*?) *$", ignore_file.read_text())
    assert not [x for x in patterns if "[" in x or (x.startswith("!") and "/" in x)], patterns

    def ignored(folder, names):
        return [x for x in names if is_ignored(str(Path(folder, x).relative_to(source)), patterns)]

    shutil.copytree(source, target, symlinks=True, ignore=ignored)


def _output(*command, **options):
    done = subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, **options
    )
    assert not done.returncode, f"{command[-1]}\n{done.stdout[-4000:]}\n{done.stderr[-4000:]}"
    return done.stdout


def _copy(source, target):
    target.parent.mkdir(parents=True, exist_ok=True)
    _output("cp", "-aT", source, target)


def _debian_mirror():
    listing = program("apt-get"), "indextargets", "--format", "$(REPO_URI)", "Label: Debian"
    found = _output(*listing).split()
    return found[0] if found else missing("apt knows no Debian mirror: run apt-get update")


def _package_sources():
    """The variables with which a root's installers reach what this machine's do."""
    variables = {k: v for k, v in os.environ.items() if k.lower().endswith("_proxy")}
    variables |= dict.fromkeys(("SSL_CERT_FILE", "PIP_CERT", "MAMBA_SSL_VERIFY"), TRUSTED)
    settings = _output(sys.executable, "-m", "pip", "config", "list")
    for url in re.findall(r"(?m)\.index-url='(https?://.*)'$", settings):
        variables["PIP_INDEX_URL"] = url
    for url in re.findall(r"'(.+)'", _output("apt-config", "shell", "_", "Acquire::http::Proxy")):
        variables.setdefault("http_proxy", url)
    conda = json.loads(_output(program("micromamba"), "config", "list", "--json")) or {}
    if "channel_alias" in conda:
        variables["MAMBA_CHANNEL_ALIAS"] = conda["channel_alias"]
    return variables


@dataclass
class Stage:
    root: Path
    variables: dict = field(default_factory=lambda: {"PATH": PATH})
    user: str = "root"
    command: list = field(default_factory=list)

    def build(self, line, variables):
        """A RUN step."""
        trusted = ssl.get_default_verify_paths().cafile
        enter = "sh", "-ec", ENTER + BUILDING, self.root, trusted
        return _output(*PRIVATE, *enter, *self._chroot(variables), "/bin/sh", "-c", line)

    def run(self, *command, volume):
        """As in the chart: only /tmp and one volume are writable. Only loopback is reachable."""
        enter = "sh", "-ec", ENTER + RUNNING, self.root, volume
        return _output(*PRIVATE, "--net", *enter, *self._chroot({}), *(command or self.command))

    def _chroot(self, variables):
        rows = (line.split(":") for line in (self.root / "etc/passwd").read_text().splitlines())
        _, _, uid, gid, _, home, _ = next(row for row in rows if self.user in {row[0], row[2]})
        pairs = [f"{k}={v}" for k, v in {"HOME": home, **variables, **self.variables}.items()]
        return "env", "-i", *pairs, program("chroot"), f"--userspec={uid}:{gid}", self.root


def build(dockerfile, source, folder):
    """Run every step, and return the last stage. An instruction that is not known here fails."""
    if os.geteuid():
        missing("debootstrap and chroot need root")
    sources, context, minimal = _package_sources(), folder / "context", folder / "minimal"
    copy_context(source, dockerfile.with_name(f"{dockerfile.name}.dockerignore"), context)
    debootstrap = program("debootstrap", Path("/usr/sbin")), "--variant=minbase", SUITE
    proxies = {k: v for k, v in sources.items() if k.lower().endswith("_proxy")}
    _output(*PRIVATE, *debootstrap, minimal, _debian_mirror(), env=os.environ | proxies)
    stages = {}
    for keyword, rest in instructions(dockerfile.read_text()):
        match [keyword, *shlex.split(rest)]:
            case ["FROM", image, *alias]:
                stage = _base(image, minimal, folder / f"stage-{len(stages)}", sources)
                stages[alias[-1] if alias else str(len(stages))] = stage
            case ["RUN", *_]:
                stage.build(rest, sources)
            case ["COPY", origin, path, target] if origin.startswith("--from="):
                other = stages[origin.removeprefix("--from=")]
                _copy(other.root / path.lstrip("/"), stage.root / target.lstrip("/"))
            case ["COPY", path, target]:
                _copy(context / path, stage.root / target.lstrip("/"))
            case ["ENV", *pairs]:
                before = dict(stage.variables)
                for name, value in (pair.split("=", 1) for pair in pairs):
                    stage.variables[name] = Template(value).substitute(before)
            case ["USER", user]:
                stage.user = user
            case ["CMD", *_]:
                stage.command = json.loads(rest)
            case _:
                raise AssertionError(f"{keyword} {rest}: teach {__name__} this instruction")
    return stage


def _base(image, minimal, root, sources):
    assert image in BASES, f"add {image} to {__name__}.BASES"
    _copy(minimal, root)
    stage = Stage(root)
    if "micromamba" in image:
        shutil.copy(program("micromamba"), root / "usr/bin")
    if packages := " ".join(BASES[image]):
        install = f"apt-get install -y --no-install-recommends {packages}"
        line = f"apt-get update && {install} && rm -r /var/lib/apt/lists/*"
        stage.build(line, sources | {"DEBIAN_FRONTEND": "noninteractive"})
    if image.startswith("python:"):
        install_python(root)
    return stage


def install_python(root):
    """Give a Debian root the Python that the project needs."""
    shutil.copy(program("micromamba"), root / "usr/bin")
    Stage(root).build(INSTALL_PYTHON, _package_sources())
