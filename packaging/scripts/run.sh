#!/bin/sh
# Runs a user's program for `make run`, which also sets CC, CXX, PYTHON and the flags.
#
#     run.sh --check FILE              only checks the file's name, so that a mistake doesn't wait for the build
#     run.sh BUILD FILE ARGUMENT...    compiles the file if it is C or C++, and runs it with the library in BUILD/debug
#
# The tools and their flags are text for the shell, as in make's own rules, so they may contain quotes.
# shellcheck disable=SC2016
set -e
build=$1 file=$2
shift 2

fail() {
    printf 'make run: %s\n' "$1" >&2
    exit 2
}

case $file in
'') fail "name a program, as in: make run FILE=hello.py ARGS='its arguments'" ;;
# Only some shells expand the tilde in FILE=~/hello.c.
\~/*) file=$HOME/${file#*/} ;;
/*) ;;
*) file=$PWD/$file ;;
esac
[ -f "$file" ] || fail "there is no file $file"

# gnu2x is C23 with POSIX, under the name that old compilers know too.
case $file in
*.py) compiler='' ;;
*.c) compiler="${CC:-cc} -std=gnu2x -g -Wall -Iinclude ${CPPFLAGS:-} ${CFLAGS:-}" ;;
*.cpp | *.cc | *.cxx) compiler="${CXX:-c++} -std=c++23 -g -Wall -Iinclude ${CPPFLAGS:-} ${CXXFLAGS:-}" ;;
*) fail "the name of $file must end in .c, .cpp, .cc, .cxx or .py" ;;
esac
[ "$build" != --check ] || exit 0

# With exec, signals from make reach the program itself.
[ -n "$compiler" ] || eval "exec ${PYTHON:-python3}" '"$file" "$@"'

# Files of the same name get different folders.
folder=$build/run/$(printf %s "$file" | cksum | cut -d ' ' -f 1)
program=$folder/$(basename "${file%.*}")
mkdir -p "$folder"
# Another terminal may be compiling or starting the same program, so it is replaced in one step.
eval "$compiler" '"$file" -o "$program.$$" -L"$build/debug" -Xlinker -rpath -Xlinker "$build/debug"' \
    "${LDFLAGS:-} -lgossip ${LDLIBS:-} -pthread -lm"
mv -f "$program.$$" "$program"

# This variable outranks the run path (ld.so(8)), and may lead to an installed library.
[ -z "${LD_LIBRARY_PATH:-}" ] || LD_LIBRARY_PATH=$build/debug:$LD_LIBRARY_PATH
exec "$program" "$@"
