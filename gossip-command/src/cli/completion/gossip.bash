_gossip() {
    local word about current kept rest=${COMP_LINE:0:COMP_POINT} last=0
    local -a words=("")
    # Bash also splits words at :, = and @. Join the parts that no space separates.
    for word in "${COMP_WORDS[@]:0:COMP_CWORD+1}"; do
        if [[ $rest == [[:space:]]* ]]; then words[++last]=; fi
        rest=${rest#"${rest%%[![:space:]]*}"}
        words[last]+=${rest:0:${#word}}
        rest=${rest:${#word}}
    done
    # A completion replaces only the last part, which may also begin after an open quote.
    current=${words[last]}
    kept=${current%"${2-}"}
    kept=${kept%[\"\']}
    COMPREPLY=()
    while IFS=$'\t' read -r word about; do
        if [ "$word" = :files ]; then
            compopt -o filenames 2>/dev/null
            while IFS= read -r word; do
                if [[ $word == "$kept"* ]]; then COMPREPLY+=("${word#"$kept"}"); fi
            done < <(compgen -f -- "$current")
        else
            COMPREPLY+=("${word#"$kept"}")
        fi
    done < <("${words[0]}" __complete "${words[@]:1}" 2>/dev/null)
}
complete -F _gossip gossip
