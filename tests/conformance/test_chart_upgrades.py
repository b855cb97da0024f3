"""The chart's runbooks, against an API server with its controllers."""

from __future__ import annotations

import base64
import json
import os
import re
import sys
import tomllib
from itertools import permutations
from pathlib import Path

import pytest

from tests.cli.commands.local.test_init import commands_of
from tests.conformance.kubernetes import kubernetes
from tests.conformance.runbook_site import blocks
from tests.conformance.test_deployment import DEPLOY, objects, poll, render
from tests.released_build import RELEASES, ROOT

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(600)]
UPGRADE = "helm upgrade lockstep deploy/helm/lockstep --reuse-values"
CREDENTIALS = "printf 'AWS_ACCESS_KEY_ID=a\\nAWS_SECRET_ACCESS_KEY=b\\n' > aws.env"
GROWING = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "growing"},
    "provisioner": "test",
    "allowVolumeExpansion": True,
}


def task(heading):
    """The shell blocks of a task in the handbook, without the `exctl` lines that need a pod."""
    found = blocks("../handbook/kubernetes.md", f"## {heading}")
    return [re.sub(r"(?m)^exctl (?!pki).*\n", "", block).strip() for block in found]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with kubernetes(tmp_path_factory.mktemp("kubernetes"), controllers=True) as shell:
        yield shell


@pytest.fixture
def enter(cluster, tmp_path, monkeypatch):
    """Gives a shell in a new namespace and an empty folder."""
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
    monkeypatch.setenv("EXCTL_CONFIG", str(tmp_path / "exctl.toml"))
    (tmp_path / "deploy").symlink_to(DEPLOY)

    def enter(name):
        cluster(f"kubectl create namespace {name}; kubectl config set-context t --namespace {name}")
        return lambda lines, check=True: cluster(f"cd {tmp_path}\n{lines}", check)

    return enter


@pytest.mark.parametrize("release", ["0.2.0", "0.3.0"])
def test_a_release_upgrades_with_and_without_its_values(enter, release):
    shell = enter(namespace := f"v{release[2]}")
    shell(f"mkdir old; git -C {ROOT} archive {RELEASES[release].commit} deploy docs | tar -xC old")
    manual = shell("cat $(find old/docs -name deployment.md)").stdout
    install = "".join(re.findall(r"```sh\n([^`]+)", manual)[:2])
    shell(install.replace("deploy/", "old/deploy/"))
    upgrade = task("Upgrade")[1]
    if release == "0.2.0":
        assert "does not list lockstep-orders" in shell(upgrade, check=False).stderr
        shell(commands_of("reference/deployment.md", "The chart stops before any change"))
    shell(upgrade)

    kinds = "StatefulSet", "Deployment", "ConfigMap", "Service"
    fresh = render("-n", namespace, "--set", "image=YOUR_IMAGE,edition=")
    upgraded = shell("helm get manifest lockstep").stdout
    assert [objects(upgraded, x) for x in kinds] == [objects(fresh, x) for x in kinds]
    shell(upgrade.replace("--reuse-values", ""))
    poll(lambda: "lockstep-orders-0" in shell("kubectl get pods").stdout)

    init, add = task("Add a shard")[0].replace("trading", namespace).splitlines()
    shell(init)
    if release == "0.3.0":
        assert "does not list lockstep-mirror" in shell(add, check=False).stderr
        shell(commands_of("reference/deployment.md", "The chart stops before any change"))
    shell(add)
    poll(lambda: "lockstep-s2-audit-0" in shell("kubectl get pods").stdout)


@pytest.mark.parametrize(("layout", "other"), [*permutations(["arbiter", "three-copies"])])
def test_a_release_keeps_its_layout_and_its_arbiter_can_be_converted(enter, layout, other):
    shell = enter(layout)
    shell(f"helm install lockstep deploy/helm/lockstep --set layout={layout}")
    before = shell("helm get manifest lockstep").stdout
    shell(UPGRADE.replace("reuse", "reset"))
    assert shell("helm get manifest lockstep").stdout == before
    assert "cannot become" in shell(f"{UPGRADE} --set layout={other}", check=False).stderr
    if layout == "arbiter":
        shell("exchange init venue --kubernetes arbiter")
        convert = commands_of("reference/cluster-changes.md", "Under Helm")
        assert "to grow the volume" in shell(convert, check=False).stderr
        shell(f"kubectl delete statefulset lockstep-arbiter --cascade=orphan\n{convert}")
        assert "lockstep-arbiter:7001" in shell("kubectl get configmap lockstep-fix -o json").stdout


def test_a_new_venue_replaces_an_unready_pod_and_grows_a_volume(enter):
    shell = enter("trading")

    def get(name):
        return json.loads(shell(f"kubectl get {name} --ignore-not-found -o json").stdout or "{}")

    shell(f"kubectl create serviceaccount s3; kubectl create -f - <<< '{json.dumps(GROWING)}'")
    more = "storageClass=growing,serviceAccountName=s3,imagePullSecrets[0].name=registry"
    shell(f"{CREDENTIALS}\n{task('Install')[0]} --set '{more}'")
    pod = poll(lambda: get("pod/lockstep-fix-0"))["spec"]
    assert (pod["serviceAccountName"], pod["imagePullSecrets"]) == ("s3", [{"name": "registry"}])
    assert get("service/lockstep-backoffice")["spec"]["publishNotReadyAddresses"]
    poll(lambda: get("pvc/data-lockstep-marketdata-0"))
    assert "backups" in shell(f"{UPGRADE} --set backups.url=s3://b", check=False).stderr

    node = poll(lambda: get("pod/lockstep-n1-0"))["metadata"]["uid"]
    claim, bound = "pvc/data-lockstep-n1-0", json.dumps({"status": {"phase": "Bound"}})
    shell(f"kubectl patch {claim} --subresource=status -p '{bound}'")  # as a provisioner would
    grow = f"{task('A full disk')[0]},image=corrected,publicTlsSecret=public"
    shell(re.search("first run: (.*)", shell(grow, check=False).stderr)[1])
    shell(f"{grow}\n{grow}")
    assert get(claim)["spec"]["resources"]["requests"]["storage"] == "1Ti"
    assert get("pod/lockstep-n1-0")["metadata"]["uid"] == node
    config = tomllib.loads(get("configmap/lockstep-n1")["data"]["config.toml"])
    retention = config["retention"]
    assert (retention["days"], retention["bytes"]) == (30, 384_829_069_721)  # 35 % of 2**40
    poll(lambda: "corrected" in str(get("pod/lockstep-fix-0")))
    shell(task("Add a shard")[0])
    assert "s2-n1.key" in get("secret/lockstep-s2-n1")["data"]
    assert "lockstep-s2-gateway" in str(poll(lambda: get("pod/lockstep-s2-audit-0")))
    shell(f"{UPGRADE} --set-file 'secrets.n1.n1\\.pem=venue/n2/n2.pem'")
    assert (
        get("secret/lockstep-n1")["data"]["n1.pem"] == get("secret/lockstep-n2")["data"]["n2.pem"]
    )


def test_a_venue_goes_public_is_renewed_loses_a_volume_and_is_restored(enter, tmp_path):
    shell = enter("care")

    def get(name):
        return json.loads(shell(f"kubectl get {name} --ignore-not-found -o json").stdout or "{}")

    def uid(name):
        return get(name).get("metadata", {}).get("uid")

    def are_secrets_current():
        wanted = {"n3": "n3.pem", "dr": "dr.key", "n1": "crl.pem", "services": "gateway.pem"}
        return all(
            base64.b64decode(get(f"secret/lockstep-{secret}")["data"][name])
            == (tmp_path / "venue/pki" / name).read_bytes()
            for secret, name in wanted.items()
        )

    install, save = task("Install")
    shell(f"{CREDENTIALS}\n{install.replace('trading', 'care')}")
    shell(task("Go public")[0])
    assert "0.0.0.0/0" in str(get("networkpolicy/lockstep-web"))

    back_up, _, restart = task("Upgrade")
    shell(back_up.splitlines()[0])
    assert "s3://venue/backups" in str(get("job/backup-first"))
    poll(lambda: uid("pod/lockstep-dr-0"))
    shell(restart)

    issue, distribute = task("Renew certificates")
    shell(issue)
    assert not are_secrets_current()
    shell(f"{distribute}\n{save}")
    assert are_secrets_current()

    poll(lambda: uid("pod/lockstep-n2-0"))
    lost = uid("pvc/data-lockstep-n2-0")
    shell(task("A lost machine or volume")[0])
    poll(lambda: uid("pvc/data-lockstep-n2-0") not in {lost, None})

    delete, restore, clear = task("Restore")
    old = uid("pvc/data-lockstep-n1-0")
    shell(f"{delete}\n{restore}")
    assert poll(lambda: uid("pvc/data-lockstep-n1-0")) != old
    assert "backups/TIME" in str(get("statefulset/lockstep-n1"))
    assert are_secrets_current()
    shell(clear)
    assert "initContainers" not in get("statefulset/lockstep-n1")["spec"]["template"]["spec"]
    assert "restored-1" in str(get("configmap/lockstep-n1"))
