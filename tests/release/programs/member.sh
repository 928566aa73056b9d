#!/bin/sh
# A script for the last release, whose program is $BRUIT: member.sh NAME ADDRESS SEED...
# See ../ordinary.py for its commands.
set -eu
name=$1 address=$2
shift 2
export SERF_RPC_ADDR="$address:7373"

echo starting
# shellcheck disable=SC2046 # one flag for each seed
"$BRUIT" agent -node="$name" -bind="$address" -rpc-addr="$SERF_RPC_ADDR" $(printf ' -retry-join=%s' "$@") >&2 &
"$BRUIT" wait -node="$name" >&2
echo started

while read -r command key ack; do
    case $command in
    members) "$BRUIT" members -status=alive | wc -l ;;
    put) "$BRUIT" kv put -ack="$ack" "$key" stored >&2 && echo "done" || echo "failed" ;;
    get) "$BRUIT" wait -synced -timeout=1m >&2 && printf '%s\n' "$("$BRUIT" kv get "$key" || echo none)" ;;
    esac
done
"$BRUIT" leave >&2
wait $!
