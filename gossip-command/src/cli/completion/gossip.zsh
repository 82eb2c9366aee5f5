#compdef gossip
_gossip() {
    local word about files
    local -a found
    while IFS=$'\t' read -r word about; do
        if [[ $word == :files ]]; then files=1; else found+=("${word//:/\\:}:$about"); fi
    done < <("${words[1]}" __complete "${(@)words[2,CURRENT]}" 2>/dev/null)
    if [[ -n $files ]]; then _files; elif (( $#found )); then _describe gossip found; fi
}
if [[ $funcstack[1] == _gossip ]]; then _gossip "$@"; else compdef _gossip gossip; fi
