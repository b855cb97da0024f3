"""A Kubernetes control plane in a network namespace. Pods are admitted, and stay Pending."""

from __future__ import annotations

import json
from contextlib import contextmanager

from tests.conformance.hosts import hosts
from tests.conformance.judges import program
from tests.waiting import until

CONTROLLERS = "statefulset,deployment,replicaset,serviceaccount,garbagecollector,pvc-protection"
ACCESS = {
    "clusters": [
        {
            "name": "t",
            "cluster": {"server": "https://127.0.0.1:6443", "insecure-skip-tls-verify": True},
        }
    ],
    "users": [{"name": "t", "user": {"token": "test"}}],
    "contexts": [{"name": "t", "context": {"cluster": "t", "user": "t"}}],
    "current-context": "t",
}


@contextmanager
def kubernetes(folder, *, controllers=False):
    """Yields a function that runs shell lines there, with `kubectl` and `helm`."""
    (folder / "tokens").write_text("test,admin,1,system:masters\n")
    (folder / "access").write_text(json.dumps(ACCESS))
    path = f"{program('kubectl').parent}:{program('helm').parent}"
    with hosts(folder, "api") as net:

        def shell(lines, check=True):
            setup = f"export KUBECONFIG={folder}/access HOME={folder} PATH={path}:$PATH"
            return net.run("api", "bash", "-eo", "pipefail", "-c", f"{setup}\n{lines}", check=check)

        net.run("api", program("openssl"), "genrsa", "-out", "accounts.key")
        net.start("api", program("etcd"), "--unsafe-no-fsync")
        net.start(
            "api",
            program("kube-apiserver"),
            "--etcd-servers=http://127.0.0.1:2379",
            "--bind-address=127.0.0.1",
            f"--advertise-address={net.network.addresses['api']}",
            "--cert-dir=certs",
            "--token-auth-file=tokens",
            "--service-account-issuer=https://localhost",
            "--service-account-key-file=accounts.key",
            "--service-account-signing-key-file=accounts.key",
        )
        label = "kubectl label namespace default pod-security.kubernetes.io/warn=restricted"
        ready = f"kubectl get --raw=/readyz && {label}"
        until(lambda: not shell(ready, check=False).returncode, seconds=180, every=0.3)
        if controllers:
            flags = "--kubeconfig=access", "--secure-port=0", "--leader-elect=false"
            net.start(
                "api", program("kube-controller-manager"), *flags, f"--controllers={CONTROLLERS}"
            )
        yield shell
