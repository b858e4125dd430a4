# Bash completion for coordd. It takes the commands, options and operations from the help of the program.
_coordd() {
    local word=${COMP_WORDS[COMP_CWORD]} program=${COMP_WORDS[0]} command=${COMP_WORDS[1]} known
    if [ "$COMP_CWORD" -eq 1 ]; then
        known=$("$program" help 2>/dev/null | sed -n 's/^  \([a-z][a-z-]*\) .*/\1/p')
    elif [[ $word == -* ]]; then
        known=$("$program" "$command" --help 2>/dev/null | sed -n 's/^  \(--[a-z-]\{1,\}\) .*/\1/p')
    elif [ "$command" = call ] && [ "$COMP_CWORD" -eq 2 ]; then
        known=$("$program" call 2>/dev/null | sed -n 's/^  \([a-z._]\{1,\}\) .*/\1/p')
    fi
    mapfile -t COMPREPLY < <(compgen -W "$known" -- "$word")
}
complete -o default -F _coordd coordd
