#include "init/scripts.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "shell/text.hpp"

namespace coterie::command {

namespace {

// The node's private key identifies the machine, because `coterie init` never replaces it. The script installs it last,
// so that an interrupted first installation starts over. Nothing happens before the last line has arrived.
constexpr std::string_view install_steps = R"sh(
fail() { echo "coterie: $1" >&2; exit 1; }
has() { printf %s "$2" | cmp -s - "$1"; }

# put FILE TEXT OWNER MODE BACKUP replaces a file atomically.
put() {
  if has "$1" "$2"; then return; fi
  printf %s "$2" | install -o "$3" -m "$4" /dev/stdin "$1.new"
  sync "$1.new"
  if [ "$5" = backup ] && [ -e "$1" ]; then
    cp -p --force --backup=numbered "$1" "$1"
    echo "$name: kept the previous $1 as a numbered backup"
  fi
  mv -fT "$1.new" "$1"
  sync "${1%/*}"
}

ask() { coterie --node $data "$@" 2>/dev/null; }
is_ready() { ask status --ready --wait "$1"; }
is_member() { ask status --json | grep -q '"cluster_id": *"'; }
keys_in() { sed 's/#.*//; s/[[:space:]]//g; /^$/d' "$@"; }
has_cluster_key() { [ "$(keys_in $keys)" = "$(printf %s "$cluster_key" | keys_in)" ]; }

# A member keeps its cluster key, which a rotation may have changed. Any other node gets this script's key, and loads
# it without a restart. Only a running node can say whether it is a member.
update_cluster_key() {
  if has_cluster_key || ! status=$(ask status --json); then return; fi
  if ! printf %s "$status" | grep -q '"cluster_id": *"'; then
    put $keys "$cluster_key" coterie 600 backup
  elif [ $is_first_installation = yes ]; then
    fail "this machine is a member of a cluster whose key is not in this script.
To abandon that cluster, stop all its nodes, empty $data on each, and run the scripts again.
To keep it, $refresh"
  fi
}

report() {
  seeds='' problems='' patience=30s
  if ! is_ready 1s; then
    seeds=$(ask doctor | grep -E '^[a-z]+ +seed  ') || true
    problems=$(printf '%s\n' "$seeds" | sed -E '/^ok/d; s/^[a-z]+ +/  /; s/seed +/seed /')
  fi
  if [ -n "$problems" ] && ! is_member; then
    case $problems in *'our key'*) fail "$name has not joined, because its cluster key is refused:
$problems
If you are starting over with a new directory, run its scripts on the other machines too.
If the other machines set 'cluster' in $etc/coterie.toml, this one needs the same name.
If the key was rotated, $refresh" ;;
    esac
    patience=0s
  elif [ -n "$problems" ] && ! printf %s "$seeds" | grep -q '^ok.*, version '; then
    case $problems in *'our key'*) is_ready 1s || fail "$name is a member, but its cluster key is refused:
$problems
If it missed a rotation, copy the key from a working MEMBER to this MACHINE:
  ssh MEMBER sudo cat $keys | ssh MACHINE sudo tee $keys >/dev/null" ;;
    esac
  fi
  if ask status --json | grep -q '"state": *"passive"'; then patience=0s; fi
  if is_ready $patience; then
    has_cluster_key || echo "$name: kept $keys, which differs from the key in this script.
Before you install another machine, $refresh"
    echo "$name is installed and running, and has joined the cluster"
  elif is_member; then
    echo "$name is installed and running, and is a member, but is not ready: see 'coterie status'"
  else
    echo "$name is installed and running, but has not joined yet: it is waiting for the other machines"
    [ -z "$problems" ] || printf '%s\n' "$problems"
  fi
}

main() {
  etc=/etc/coterie data=/var/lib/coterie keys=/var/lib/coterie/cluster.key
  refresh="copy the current key from a working MEMBER, and then use the updated scripts.
Run this in the directory that 'coterie init' generated:
  ssh MEMBER sudo cat $keys >cluster.key && coterie init --dir ."
  case $* in '' | --force) ;; *) fail "unknown argument '$*': the only option is --force" ;; esac
  [ "$(id -u)" = 0 ] || fail "only root can install a node: use sudo"
  id coterie >/dev/null 2>&1 || fail "there is no user coterie: install the coterie package first"
  if has $etc/node.key "$key"; then is_first_installation=no; else is_first_installation=yes; fi
  if [ $# = 0 ] && [ $is_first_installation = yes ]; then
    advice="check that this machine is $name; --force replaces its configuration"
    [ ! -e $etc/node.key ] || fail "$etc/node.key is not the key of $name: $advice"
    [ ! -e $data/db ] || fail "$data has the data of another node: $advice"
    [ ! -e $keys ] || has_cluster_key || fail "$keys is not the key in this script.
If its cluster is gone, remove it. If the key was rotated, $refresh"
  fi

  [ -d $etc ] || install -d -m 755 $etc
  [ -d $data ] || install -d -o coterie -m 700 $data
  [ -e $keys ] || put $keys "$cluster_key" coterie 600 -
  update_cluster_key
  if [ $# = 0 ] && [ $is_first_installation = no ]; then
    has $etc/coterie.toml "$configuration" ||
      echo "$name: kept $etc/coterie.toml, which differs from this script's; --force replaces it"
    put $etc/ca.pem "$ca" root 644 backup
    put $etc/node.pem "$certificate" root 644 -
  else
    put $etc/coterie.toml "$configuration" root 644 backup
    put $etc/ca.pem "$ca" root 644 backup
    put $etc/node.pem "$certificate" root 644 backup
    put $etc/node.key "$key" coterie 600 backup
  fi

  systemctl enable --quiet coterie
  if [ $# = 0 ]; then action=start; else action=restart; fi
  systemctl $action coterie || fail "$name did not start: 'coterie doctor --config $etc/coterie.toml' shows why"
  # A key that was copied here by hand may be newer than this script's, so the node gets time to join with it.
  [ $is_first_installation = yes ] || has_cluster_key || is_member || is_ready 5s || true
  update_cluster_key
  report
}

main "$@" </dev/null
)sh";

}  // namespace

std::string install_script(const std::string& machine_name, const machine_files& f) {
  return fmt::format(R"(#!/bin/sh
# Installs the coterie node {0} and starts its service. Run it as root on that machine.
# It reports whether the node has joined the cluster, and fails if the seeds refuse its cluster key.
# A later run updates the certificates, and the cluster key of a node that has not joined yet.
# With --force, it also replaces the configuration and restarts the node.
# This script contains secret keys. Do not edit it: `coterie init` generates it from the files beside it.
set -eu
name={0}
configuration={1}
cluster_key={2}
ca={3}
certificate={4}
key={5}
{6})",
                     machine_name, shell_word(f.configuration), shell_word(f.cluster_key), shell_word(f.ca),
                     shell_word(f.certificate), shell_word(f.key), install_steps);
}

std::string client_script(const std::vector<std::string>& urls, const std::filesystem::path& directory) {
  return fmt::format(
      R"sh(# The variables that connect an application to the cluster. `coterie init` generates this file.
export COTERIE_API={}
export COTERIE_CA={}
export COTERIE_TOKEN="$(cat {})"
)sh",
      shell_word(fmt::format("{}", fmt::join(urls, ","))), shell_word((directory / "ca.pem").string()),
      shell_word((directory / "app.token").string()));
}

}  // namespace coterie::command
