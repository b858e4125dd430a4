#!/usr/bin/env bash
# Holds a lock through a pipe, as api/guide/any-language.md describes. The argument is the coordd program.
coproc "$1" lock "${CONTEST:?}" --pipe
exec 3<&"${COPROC[0]}" 4>&"${COPROC[1]}"
read -r token <&3 || exit
while echo >&4 && read -r left_ms <&3 && ((left_ms > 0)); do
    echo "${PROGRAM:?} $token" >>"${STEPS:?}"
    sleep 0.25
done
