# The steps that `exchange install` runs as root on a host. Its own lines follow these.
set -eu
umask 022
PATH=/usr/sbin:/usr/bin:/sbin:/bin
records=/var/lib/lockstep-install
current=/opt/lockstep
state=/var/lib/lockstep

fail() { echo "$*" >&2; exit 1; }

# A step of an earlier run may still be at work, although its connection is gone.
exec 9>/run/lockstep-install.lock
flock --wait 600 9 || fail "another run of the installer is at work"

# A note stands in place of a store that has moved.
is_sqlite() { [ "$(head -c 6 "$1" 2>/dev/null)" = SQLite ]; }

# Prints what the host has, one fact a line.
survey_host() {
  [ -d /run/systemd/system ] || fail "it does not run systemd"
  echo "machine $(uname -n)"
  if [ -L $current ]; then echo "release $(readlink $current)"; fi
  if [ -x $current/bin/exchange ]; then
    echo "version $($current/bin/python -c 'import exchange; print(exchange.__version__)')"
  fi
  if [ -e $records/files ]; then sed 's/^/installed /' $records/files; fi
  if [ -e $records/backed-up ]; then echo backed-up; fi
  if [ -d $state/etcd/data/member/wal ] || [ -e $state/etcd/new-cluster ]; then echo etcd-member; fi
  if [ -e $records/moving ]; then echo moving; fi
  for store in $state/services/data/*/store.sqlite; do
    if is_sqlite "$store"; then echo "sqlite $(basename "${store%/*}")"; fi
  done
}

survey_file() {
  if [ -e "$1" ]; then echo "file $(sha256sum <"$1" | cut -d ' ' -f 1) $1"; fi
}

survey_part() { # NAME UNIT FOLDER
  if [ "$(systemctl is-active "$2")" = active ]; then echo "active $1"; fi
  if [ "$(systemctl is-enabled "$2" 2>/dev/null)" = enabled ]; then echo "enabled $1"; fi
  if [ -n "$(ls -A "$3/data" 2>/dev/null)" ]; then
    echo "data $1"
    case $(systemctl is-enabled "$2" 2>/dev/null) in
    disabled | masked) [ -e "$records/pending-$1" ] || echo "disabled $1" ;;
    esac
  fi
  if [ -e "$records/started-$1" ]; then echo "started $(cat "$records/started-$1") $1"; fi
}

is_installed() { [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]; }

# Debian starts a server when it installs it, on the ports that our units need.
install_packages() {
  lacking=
  for package; do is_installed "$package" || lacking="$lacking $package"; done
  mkdir -p $records
  [ -n "$lacking" ] || return 0
  command -v apt-get >/dev/null || fail "it is not Debian or Ubuntu, and lacks$lacking"
  for package in $lacking; do
    case $package in
    caddy | patroni) systemctl -q mask "$package.service" ;;
    etcd-server) systemctl -q mask etcd.service ;;
    postgresql)
      mkdir -p /etc/postgresql-common/createcluster.d
      echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.d/lockstep.conf
      ;;
    esac
  done
  export DEBIAN_FRONTEND=noninteractive
  dpkg --configure -a || true # after an interrupted run; apt reports what remains
  apt-get update -qq
  apt-get install -qq -o DPkg::Lock::Timeout=300 --no-install-recommends $lacking
}

# Each release gets a folder of its own, because running processes still read the old one.
install_release() { # FOLDER WHEEL
  if [ ! -e "$1/complete" ]; then
    python=$(PATH=/usr/local/bin:$PATH command -v python3.14) ||
      fail "it has no python3.14 in /usr/local/bin or /usr/bin. Install Python 3.14, and run this again"
    rm -rf "$1"
    "$python" -m venv "$1"
    "$1/bin/pip" install --quiet --disable-pip-version-check --no-cache-dir --no-compile "$2[all]"
    "$1/bin/python" -W ignore -m compileall -qq -j 0 -x '/(tests|sklearn|scipy)/' "$1/lib" ||
      echo "some modules were not compiled, and load more slowly" >&2
    sync -f "$1"
    touch "$1/complete"
  fi
  rm -f "$2"
}

make_folder() { # USER FOLDER
  systemd-sysusers --inline 'u lockstep - Lockstep /var/lib/lockstep'
  mkdir -p "$(dirname "$2")" $records
  install -d -m 700 -o "$1" -g "$1" "$2"
}

# The record lets a later run tell a file of ours from one that was edited on the host.
record_file() { # DIGEST PATH
  mkdir -p $records
  echo "$1 $2" >>$records/files
}

write_file() { # MODE OWNER PATH BASE64
  mkdir -p "$(dirname "$3")" $records
  new=$(mktemp -p $records)
  printf %s "$4" | base64 -d >"$new"
  record_file "$(sha256sum <"$new" | cut -d ' ' -f 1)" "$3"
  chown "$2:" "$new"
  chmod "$1" "$new"
  mv -T "$new" "$3.new"
  sync $records/files "$3.new"
  if [ -e "$3" ]; then
    ln -fT "$3" "$3.previous"
    replaced="${replaced:-}$3
"
  fi
  mv -T "$3.new" "$3"
}

# Puts back the files that this run has replaced, and cancels a move that it has begun.
undo() {
  printf %s "${replaced:-}" | while read -r path; do mv -T "$path.previous" "$path"; done
  [ -n "${moving_unit:-}" ] || return 0
  sync -f $state
  systemctl -q enable "$moving_unit"
  rm -f $records/moving $records/pending-services
}

check_config() { # RELEASE FILE
  "$1/bin/exchange" config check "$2" && return
  undo
  fail "nothing was restarted, and the earlier files are back"
}

check_databases() { # RELEASE FILE
  [ -e "$2.previous" ] || return 0
  runuser -u lockstep -- "$1/bin/exchange" service check-databases "$2" "$2.previous" && return
  undo
  fail "nothing was restarted, and the earlier files are back. To use that database anyway, pass --force"
}

stop_part() { # NAME UNIT
  touch "$records/pending-$1"
  systemctl stop "$2"
}

check_move() { # RELEASE URL CONFIG
  runuser -u lockstep -- "$1/bin/exchange" service move-stores "$2" --config "$3" --dry-run >/dev/null ||
    fail "the services were not stopped"
}

# Until the move is complete, nothing may start the services on the empty database. Today's unit
# has a condition on the file `moving`; that of an earlier release may still be in place.
begin_move() { # UNIT
  [ -e $records/moving ] || moving_unit=$1
  touch $records/moving $records/pending-services
  systemctl -q disable "$1"
  sync -f /etc $records
}

finish_move() { # URL CONFIG
  if runuser -u lockstep -- $current/bin/exchange service move-stores "$1" --config "$2"; then
    rm -f $records/moving $records/backed-up
    return
  fi
  for store in $state/services/data/*/store.sqlite; do is_sqlite "$store" || moving_unit=; done
  [ -n "${moving_unit:-}" ] || fail "the services stay stopped until the move has succeeded"
  undo
  systemctl start --no-block "$moving_unit"
  fail "the services are starting on SQLite again"
}

select_release() {
  [ "$1" != $current ] || return 0
  if [ -d $current ] && [ ! -L $current ]; then mv -T $current "$current-$(date +%Y%m%d%H%M%S)"; fi
  ln -sfT "$1" $current.new
  mv -T $current.new $current
  mkdir -p /usr/local/bin
  ln -sf $current/bin/exchange $current/bin/exctl /usr/local/bin
}

property() { systemctl show --value --property "$2" "$1"; }

show_failure() {
  journalctl --unit "$1" --lines 15 --output cat --no-pager >&2
  fail "$1 failed; see: journalctl --unit $1"
}

# Ends as soon as the unit is active, has failed, or has restarted that often. After SECONDS, a unit
# that is still starting is no failure.
watch_unit() { # UNIT SECONDS RESTARTS
  flock -u 9 # it changes nothing, and may outlast an installer that was interrupted
  deadline=$(($(date +%s) + $2))
  while [ "$(date +%s)" -lt $deadline ]; do
    case $(systemctl is-active "$1") in
    active) return ;;
    failed) show_failure "$1" ;;
    esac
    [ "$(property "$1" NRestarts)" -lt "$3" ] || show_failure "$1"
    sleep 0.5
  done
}

await_unit() { # UNIT SECONDS RESTARTS
  watch_unit "$@"
  systemctl -q is-active "$1" || show_failure "$1"
}

start_part() { # NAME FINGERPRINT UNIT TIMER...
  name=$1 fingerprint=$2
  shift 2
  systemctl -q enable "$@"
  systemctl reset-failed "$1" 2>/dev/null || true # it is not loaded before its first start
  systemctl start --no-block "$@"
  echo "$fingerprint" >"$records/started-$name"
  rm -f "$records/pending-$name"
  sync -f /etc $records
}

# `systemctl start` would also wait for the attempts that follow a failure.
run_backup() {
  systemctl restart --no-block "$1"
  while [ -n "$(property "$1" Job)" ] && [ "$(property "$1" SubState)" != auto-restart ]; do sleep 1; done
  [ "$(property "$1" Result)" = success ] || show_failure "$1"
  touch $records/backed-up
}

# Prints the members of Patroni, after checking that those of etcd all work if that is asked.
database_members() { # NEEDS_ALL
  if [ "$1" = yes ]; then
    etcdctl --endpoints https://localhost:2379 --cacert $state/etcd/etcd-ca.pem --cert $state/etcd/etcd.pem \
      --key $state/etcd/etcd.key endpoint health --cluster >/dev/null 2>&1 ||
      fail "a member of etcd is down"
  fi
  timeout 30 patronictl -c $state/postgresql/patroni.yml list --format json 2>/dev/null ||
    fail "Patroni cannot reach etcd"
}
