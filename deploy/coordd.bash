# Bash completion for coordd. It takes the commands, options and operations from the help of the program.
_coordd() {
    local word=${COMP_WORDS[COMP_CWORD]} program=${COMP_WORDS[0]} command=${COMP_WORDS[1]} known operations
    operations=$("$program" call 2>/dev/null | sed -n 's/^  \([a-z._]\{1,\}\) .*/\1/p')
    if [ "$COMP_CWORD" -eq 1 ]; then
        known=$({ "$program" help 2>/dev/null | sed -n 's/^  \([a-z][a-z-]*\) .*/\1/p'; cut -d . -f 1 <<<"$operations"; } | sort -u)
    elif [[ $word == -* ]]; then
        known=$("$program" "$command" --help 2>/dev/null | sed -n 's/^  \(--[a-z-]\{1,\}\) .*/\1/p')
        if [[ -z $known && $'\n'$operations == *$'\n'"$command".* ]]; then # NOUN VERB has the options of call.
            known=$("$program" call --help 2>/dev/null | sed -n 's/^  \(--[a-z-]\{1,\}\) .*/\1/p')
        fi
    elif [ "$command" = call ] && [ "$COMP_CWORD" -eq 2 ]; then
        known=$operations
    elif [ "$COMP_CWORD" -eq 2 ]; then # The help of a noun has a row NOUN VERB for each operation.
        known=$("$program" "$command" --help 2>/dev/null | awk -v noun="$command" '/^  [a-z]/ && $1 == noun { print $2 }')
    fi
    mapfile -t COMPREPLY < <(compgen -W "$known" -- "$word")
}
complete -o default -F _coordd coordd
