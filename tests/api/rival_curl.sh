#!/bin/bash
# Stands in for curl in test_acquiring_examples.py. Before the example's first request, another client acquires the same object.
# The arguments of each request are appended to $REQUESTS. A second request is not sent, but ends the example's process group.
printf '%s\n' "${*//$'\n'/ }" >>"$REQUESTS"
[ "$(wc -l <"$REQUESTS")" = 1 ] || kill -KILL -- "-$EXAMPLE_PID"

# The example gives up waiting immediately, and the rival's grant outlasts it. Neither replaces the other, and neither has a named lease.
mapfile -d '' own < <(printf '%s\0' "$@" | sed -zE 's/(wait=|"wait":")[0-9]+[a-z]+/\11ms/; s/ttl=[0-9]+[a-z]+/ttl=10m/; s/&on_conflict=takeover//; s/lease=$/ttl=10m/
    \|/members/|{ s/$/\&on_conflict=reject/; /\?/!s/&/?/; }')
mapfile -d '' rival < <(printf '%s\0' "${own[@]}" | sed -zE 's/(owner|candidate|worker)=|Idempotency-Key: /&rival-/')
for argument; do [[ $argument != */v1/* ]] || url=${argument%%\?*}; done
{
    case $url in
    */claim) "$CURL" -X POST "${url%/claim}/tasks" ;;
    */ask) "$CURL" -X PATCH "${url%/ask}?turn=held_open" ;;
    esac
    "$CURL" "${rival[@]}"
} >/dev/null 2>&1
exec "$CURL" -D "$REQUESTS.head" "${own[@]}"
