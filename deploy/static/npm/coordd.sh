#!/bin/sh
# The program replaces this script, so it receives signals directly.
system=$(uname -sm)
case $system in
'Linux x86_64') program=$(dirname "$(readlink -f "$0")")/linux-x64/coordd ;;
'Linux aarch64') program=$(dirname "$(readlink -f "$0")")/linux-arm64/coordd ;;
*) program= ;;
esac
if [ ! -f "$program" ]; then
    echo "coordd-server has no program for $system; run coordd in a container" >&2
    exit 1
fi
exec "$program" "$@"
