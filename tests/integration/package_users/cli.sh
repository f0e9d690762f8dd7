# Uses the installed CLI: an encrypted node, a restart, and a job in a time zone.
set -eu
export COTERIE_NODE=${PWD%/}/data
start() {
  coterie run --bootstrap single --bind 127.0.0.1:7400 --data data --key cluster.key --no-busy-wait &
  coterie members --wait 1 --timeout 120s >&2
}
coterie key generate cluster.key >&2
start
coterie --timeout 120s kv put greeting hello >&2
coterie --timeout 120s job add nightly --cron '0 30 2 * * ?' --zone Europe/Berlin --runner report >&2
kill $!
wait $!
start
coterie --timeout 120s kv get greeting
