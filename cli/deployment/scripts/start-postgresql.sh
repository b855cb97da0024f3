#!/bin/sh
# Start this host's Patroni, which starts PostgreSQL.
set -eu
cd "$(dirname "$0")"

# Patroni chooses etcd's API by the cluster's version, once. A new cluster reports none or 3.0 at first.
until /usr/bin/python3 - <<'PYTHON'
import json, ssl, sys, urllib.request

tls = ssl.create_default_context(cafile="etcd-ca.pem")
tls.load_cert_chain("etcd.pem", "etcd.key")
try:
    with urllib.request.urlopen("https://localhost:2379/version", timeout=5, context=tls) as answer:
        version = json.load(answer)["etcdcluster"]
except OSError as error:
    sys.exit(f"waiting for etcd: {error}")
if version in {"not_decided", "3.0.0"}:
    sys.exit("waiting for all members of etcd")
PYTHON
do sleep 2; done

member=$(/usr/bin/python3 -c 'import json; print(json.load(open("patroni.yml"))["name"])')
sh release-leader.sh "$member" --endpoints https://localhost:2379 --cacert etcd-ca.pem --cert etcd.pem --key etcd.key ||
  echo "starting although etcd cannot say whether $member was the leader" >&2

# The unit's /tmp is private and ends with it, so the gate's override never outlives the gate.
while :; do
  /usr/bin/python3 -I commit_gate.py patroni.yml /tmp/commit-gate.conf || sleep 1
done &

# The programs must be of the data's major version. A new server takes the newest.
version=$(cat data/PG_VERSION 2>/dev/null || ls /usr/lib/postgresql | sort -n | tail -n 1)
PATH=/usr/lib/postgresql/$version/bin:$PATH exec /usr/bin/patroni patroni.yml
