"""Shell completion: small scripts that get their candidates from `gossip __complete`."""

import argparse
import os
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ..status import DONE, Failure
from .client import find

__all__ = ["answer", "candidates", "run", "subcommands"]

FILES = ":files"
"""Tells the shell to complete a path itself."""
SAFE = re.compile(r"[\w.@%+/-][\w.:@%+/-]*", re.ASCII)
"""Names without shell metacharacters. Names come from the network, so only these are completed."""

SCRIPTS = {
    "bash": r"""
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
""",
    "zsh": r"""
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
""",
    "fish": r"""
function __gossip_complete
    set -l words (commandline -opc) (commandline -ct)
    for line in ($words[1] __complete $words[2..-1] 2>/dev/null)
        if test "$line" = :files
            __fish_complete_path (commandline -ct)
        else
            echo $line
        end
    end
end
complete -c gossip -f -a '(__gossip_complete)'
""",
}


def run(arguments: argparse.Namespace) -> int:
    """`gossip completion`"""
    print(SCRIPTS[arguments.shell].strip())
    return DONE


def answer(parser: argparse.ArgumentParser, words: Sequence[str]) -> int:
    """Prints the completions of the last word, one per line, each with a tab and a description."""
    for word, about in candidates(parser, words):
        print(f"{word}\t{about}".rstrip())
    return DONE


def candidates(parser: argparse.ArgumentParser, words: Sequence[str]) -> Iterator[tuple[str, str]]:
    """The completions of the last word, with descriptions."""
    *before, current = words or [""]
    option, given = None, 0
    typed: dict[str, str] = {}
    for word in before:
        if option is not None:
            typed[option.option_strings[0]] = _expanded(word)
            option = None
        elif word.startswith("--") and "=" in word:
            name, _, value = word.partition("=")
            typed[name] = _expanded(value)
        elif word.startswith("-"):
            option = next((each for each in parser._actions if word in each.option_strings and each.nargs != 0), None)
        elif word in (commands := subcommands(parser)):
            parser, given = commands[word][1], 0
        else:
            given += 1
    for word, about in _possible(parser, option, given, current, typed):
        if word == FILES or word.startswith(current):
            yield word, about


def subcommands(parser: argparse.ArgumentParser) -> dict[str, tuple[str, argparse.ArgumentParser]]:
    """The commands of a parser, with their descriptions."""
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            return {each.dest: (each.help or "", action.choices[each.dest]) for each in action._choices_actions}
    return {}


def _expanded(word: str) -> str:
    """A word without quotes, and with the values of `~` and variables. Shells pass it as it was typed."""
    try:
        return os.path.expandvars(os.path.expanduser(" ".join(shlex.split(word))))
    except ValueError:
        return word


def _possible(
    parser: argparse.ArgumentParser, option: argparse.Action | None, given: int, current: str, typed: Mapping[str, str]
) -> Iterator[tuple[str, str]]:
    if option is not None:
        yield from _values(option, typed)
    elif current.startswith("-"):
        for action in parser._actions:
            for name in action.option_strings:
                yield name, action.help or ""
    elif commands := subcommands(parser):
        for name, (about, _) in commands.items():
            yield name, about
    elif places := [action for action in parser._actions if not action.option_strings]:
        # The last positional argument may accept several values.
        if given < len(places) or places[-1].nargs == "+":
            yield from _values(places[min(given, len(places) - 1)], typed)


def _values(action: argparse.Action, typed: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    if action.choices is not None:
        for choice in action.choices:
            yield str(choice), ""
    elif action.metavar in ("FILE", "PATH", "WHERE"):
        yield FILES, ""
    elif action.dest == "to":
        for member in _members(typed):
            if SAFE.fullmatch(member["name"]):
                yield member["name"], f"{member['state']}, {member['endpoint']}"


def _members(typed: Mapping[str, str]) -> list[dict[str, Any]]:
    """The members that the options typed so far select; empty if no agent responds."""
    try:
        pools = find(typed.get("--agent"), typed.get("--token-file")).members()["pools"]
    except Failure:
        return []
    pools = [pool for pool in pools if typed.get("--pool") in (None, str(pool["id"]))]
    return [member for pool in pools for member in [*pool["members"], *pool["gone"]]]
