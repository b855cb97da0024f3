#!/bin/sh
# Start this host's member of etcd. A member that has lost its data must not vote under its old
# id, so it is removed from the cluster and added again.
set -eu
cd "$(dirname "$0")"
set -a
. ./etcd.env
set +a

others() {
  env -i /usr/bin/etcdctl --endpoints "$OTHER_MEMBERS" --cacert "$ETCD_TRUSTED_CA_FILE" \
    --cert "$ETCD_CERT_FILE" --key "$ETCD_KEY_FILE" "$@"
}

if [ ! -d "$ETCD_DATA_DIR/member/wal" ] && [ ! -e new-cluster ]; then
  members=$(others member list)
  old_id=$(echo "$members" | grep -F ", $ETCD_INITIAL_ADVERTISE_PEER_URLS," | cut -d , -f 1)
  [ -z "$old_id" ] || others member remove "$old_id"
  others member add "$ETCD_NAME" --peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS"
  export ETCD_INITIAL_CLUSTER_STATE=existing
fi
exec /usr/bin/etcd
