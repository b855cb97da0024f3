"""Pebble, the test server of Let's Encrypt, on the desk."""

from __future__ import annotations

import json

from tests.conformance.runbook_site import poll
from tests.guests.image import TOOLS
from tests.guests.machines import ACME_NAME

DIRECTORY = f"https://{ACME_NAME}:14000/dir"
ROOT_FILE = "browser-ca.pem"


def start_acme_server(site):
    """It really validates. Its root, which stands for those of browsers, goes to ROOT_FILE."""
    settings = {
        "listenAddress": "0.0.0.0:14000",
        "managementListenAddress": "0.0.0.0:15000",
        "certificate": str(site.outside_pki / "desk.pem"),
        "privateKey": str(site.outside_pki / "desk.key"),
        "httpPort": 80,
        "tlsPort": 443,
    }
    (site.folder / "pebble.json").write_text(json.dumps({"pebble": settings}))
    variables = "PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0", "PEBBLE_WFE_NONCEREJECT=0"
    site.start(
        "acme", "desk", "env", *variables, TOOLS / "usr/bin/pebble", "-config", "pebble.json"
    )
    fetch = f"curl -sf --cacert outside-pki/ca.pem https://{ACME_NAME}:15000/roots/0 -o {ROOT_FILE}"
    poll(lambda: not site.shell(fetch, check=False).returncode)
