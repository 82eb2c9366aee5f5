#!/bin/sh
# Compares gossip.h with that of a tag or commit: former.sh RELEASE
#
# Needs git, cc and abidiff.
set -eu
cd "$(dirname "$0")/../.."
release=${1:?a tag or commit}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git archive "$release" include | tar -x -C "$work"

# Callbacks that were appended to the delegate after this one break no program.
last=$(sed -n '1,/^} gossip_delegate_t;/s/^    [a-z].*(\*\([a-z_]*\)).*/\1/p' "$work/include/gossip/gossip.h" | tail -n 1)

# A library that has the functions and types of a header, and does nothing.
stub() { # stub FOLDER NAME
    {
        sed 's/^typedef struct gossip_[a-z_]* {$/typedef struct {/' "$1/include/gossip/gossip.h" | awk -v last="(*$last)" '
            /^} gossip_delegate_t;/ { appended = 0 }
            !appended { print }
            index($0, last) { open = 1 }
            open && /;$/ { appended = 1; open = 0 }'
        sed 's/^GOSSIP_API //' "$1/include/gossip/gossip.h" | awk '
            /^[a-z].*[ *]gossip_[a-z_0-9]*\(/ && !/typedef/ { open = 1 }
            open { text = text $0 "\n"; if (/;$/) { sub(/;\n$/, " { __builtin_trap(); }\n", text); printf "%s", text; text = ""; open = 0 } }'
    } >"$work/$2.c"
    cc -w -g -shared -fPIC -I"$1/include" "$work/$2.c" -o "$work/$2.so"
}
stub "$work" former
stub . today
abidiff --no-added-syms "$work/former.so" "$work/today.so"
