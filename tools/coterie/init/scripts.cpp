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

main() {
  etc=/etc/coterie data=/var/lib/coterie
  case $* in '' | --force) ;; *) fail "unknown argument '$*': the only option is --force" ;; esac
  [ "$(id -u)" = 0 ] || fail "only root can install a node: use sudo"
  id coterie >/dev/null 2>&1 || fail "there is no user coterie: install the coterie package first"
  if [ $# = 0 ] && ! has $etc/node.key "$key"; then
    advice="check that this machine is $name; --force replaces its configuration"
    [ ! -e $etc/node.key ] || fail "$etc/node.key is not the key of $name: $advice"
    [ ! -e $data/db ] || fail "$data has the data of another node: $advice"
    [ ! -e $data/cluster.key ] || has $data/cluster.key "$cluster_key" ||
      fail "$data/cluster.key is another cluster's key: remove it if that cluster is gone"
  fi

  [ -d $etc ] || install -d -m 755 $etc
  [ -d $data ] || install -d -o coterie -m 700 $data
  if [ ! -e $data/cluster.key ]; then
    put $data/cluster.key "$cluster_key" coterie 600 -
  elif ! has $data/cluster.key "$cluster_key"; then
    echo "$name: kept $data/cluster.key, which differs from the key in this script"
  fi
  if [ $# = 0 ] && has $etc/node.key "$key"; then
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
  if [ $# = 0 ]; then systemctl start coterie; else systemctl restart coterie; fi
  echo "$name is installed and running"
}

main "$@" </dev/null
)sh";

}  // namespace

std::string install_script(const std::string& machine_name, const machine_files& f) {
  return fmt::format(R"(#!/bin/sh
# Installs the coterie node {0} and starts its service. Run it as root on that machine.
# A later run updates only the certificates, unless you pass --force.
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
