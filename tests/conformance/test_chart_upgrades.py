"""The chart's runbooks, against an API server with its controllers."""

from __future__ import annotations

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
from tests.conformance.test_deployment import DEPLOY, objects, poll, render
from tests.released_build import RELEASES, ROOT

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(600)]
UPGRADE = "helm upgrade lockstep deploy/helm/lockstep --reuse-values"
GROWING = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "growing"},
    "provisioner": "test",
    "allowVolumeExpansion": True,
}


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
    upgrade = commands_of("reference/deployment.md", "### Upgrading")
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

    shard = commands_of("reference/deployment.md", "### Shards").partition("exctl shard add")[0]
    init, add = shard.replace("trading", namespace).splitlines()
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
    shell(f"{commands_of('reference/deployment.md', '## Kubernetes').strip()} --set '{more}'")
    pod = poll(lambda: get("pod/lockstep-fix-0"))["spec"]
    assert (pod["serviceAccountName"], pod["imagePullSecrets"]) == ("s3", [{"name": "registry"}])
    assert get("service/lockstep-backoffice")["spec"]["publishNotReadyAddresses"]
    poll(lambda: get("pvc/data-lockstep-marketdata-0"))
    assert "backups" in shell(f"{UPGRADE} --set backups.url=s3://b", check=False).stderr

    node = poll(lambda: get("pod/lockstep-n1-0"))["metadata"]["uid"]
    claim, bound = "pvc/data-lockstep-n1-0", json.dumps({"status": {"phase": "Bound"}})
    shell(f"kubectl patch {claim} --subresource=status -p '{bound}'")  # as a provisioner would
    grow = f"{UPGRADE} --set nodes.n1.storage=1024Gi,image=corrected,publicTlsSecret=public"
    shell(re.search("first run: (.*)", shell(grow, check=False).stderr)[1])
    shell(f"{grow}\n{grow}")
    assert get(claim)["spec"]["resources"]["requests"]["storage"] == "1Ti"
    assert get("pod/lockstep-n1-0")["metadata"]["uid"] == node
    config = tomllib.loads(get("configmap/lockstep-n1")["data"]["config.toml"])
    assert config["retention"] == {"days": 30, "bytes": 384_829_069_721}  # 35 % of 2**40
    poll(lambda: "corrected" in str(get("pod/lockstep-fix-0")))
    shell(commands_of("reference/deployment.md", "### Shards").partition("exctl shard add")[0])
    assert "s2-n1.key" in get("secret/lockstep-s2-n1")["data"]
    assert "lockstep-s2-gateway" in str(poll(lambda: get("pod/lockstep-s2-audit-0")))
    shell(f"{UPGRADE} --set-file 'secrets.n1.n1\\.pem=venue/n2/n2.pem'")
    assert (
        get("secret/lockstep-n1")["data"]["n1.pem"] == get("secret/lockstep-n2")["data"]["n2.pem"]
    )
