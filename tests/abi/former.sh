#!/bin/sh
# Whether programs of a former release run with the library of today: former.sh RELEASE
#
# Compares both headers by abidiff, then compiles the C tests of RELEASE, a tag or commit, with their own header, and runs
# them with the library in target/debug. `changed.sed` has the results that differ on purpose. Needs git, cc, readelf and abidiff.
set -eu
cd "$(dirname "$0")/../.."
release=${1:?a tag or commit}
libraries=$(cd "${CARGO_TARGET_DIR:-target}/debug" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
ln -s "$libraries/libgossip.so" "$work/$(readelf -d "$libraries/libgossip.so" | sed -n 's/.*soname: \[\(.*\)\]/\1/p')"
git archive "$release" include tests/c | tar -x -C "$work"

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

sed -i -f tests/abi/changed.sed "$work"/tests/c/*.c
# A test compares the library's version with that of the header.
patch=$(grep '^#define GOSSIP_VERSION_PATCH ' include/gossip/gossip.h)
sed -i "s/^#define GOSSIP_VERSION_PATCH .*/$patch/" "$work/include/gossip/gossip.h"

failed=0
for source in "$work"/tests/c/*.c; do
    name=$(basename "$source" .c)
    case $name in header | loading | soak) continue ;; esac # they need arguments, or minutes
    cc -std=c11 -w -I"$work/include" "$source" -o "$work/$name" -L"$libraries" -lgossip -pthread
    if LD_LIBRARY_PATH=$work "$work/$name" >"$work/output.txt" 2>&1; then
        echo "ok      $name"
    else
        echo "FAILED  $name: $(tail -n 1 "$work/output.txt")"
        failed=1
    fi
done
exit $failed
