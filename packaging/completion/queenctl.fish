function __queenctl_words
    set -l typed (commandline -opc)
    set -l current (commandline -ct)
    $typed[1] complete -- $typed[2..] "$current" 2>/dev/null | string match '*'
end

complete -c queenctl -f -n '__queenctl_words >/dev/null' -a '(__queenctl_words)'
