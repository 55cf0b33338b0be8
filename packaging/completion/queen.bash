# Bash completion for queenctl, queend and queen-bench. Without a match, it completes file names.
_queenctl() {
    local words
    # COMP_WORDS would split URLs at colons and options at equals signs. The dot preserves an empty
    # last word.
    read -ra words <<<"${COMP_LINE:0:COMP_POINT}."
    words[-1]=${words[-1]%.}
    mapfile -t COMPREPLY < <("$1" complete -- "${words[@]:1}" 2>/dev/null)
}

_queen_from_help() {
    local command=() pattern='--[a-z][a-z-]*'
    if [[ $1 == *queen-bench && $COMP_CWORD -eq 1 ]]; then
        pattern='^  [a-z][a-z-]*'
    elif [[ $2 != -* ]]; then
        return
    elif [[ $1 == *queen-bench ]]; then
        command=("${COMP_WORDS[1]}")
    fi
    local words
    words=$("$1" --help "${command[@]}" 2>/dev/null | grep -o -e "$pattern" | sort -u)
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "$2")
}

complete -o default -F _queenctl queenctl
complete -o default -F _queen_from_help queend queen-bench
