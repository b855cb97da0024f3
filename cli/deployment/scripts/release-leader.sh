#!/bin/sh
# Give up Patroni's leader key if this member still holds it. Its server ended with the last Patroni.
# Otherwise the member would be promoted again, and for some seconds no standby could take over.
# Usage: release-leader.sh MEMBER ETCDCTL_OPTION...
set -eu
member=$1 key=/service/lockstep/leader
shift
printf 'value("%s") = "%s"\n\ndel %s\n\n\n' $key "$member" $key | etcdctl "$@" txn >/dev/null
