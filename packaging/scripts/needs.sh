#!/bin/sh
# Names each tool that a build lacks, with the command that installs it: needs.sh TOOL...
#
# The tools are cargo, cc, c23, c++, python, venv, make, cmake, openssl and maturin. CARGO, CC, CXX, PYTHON and MATURIN may name other programs.
root=${0%/*}/../..
status=0

lacks() { # lacks WHAT COMMAND
    printf 'the build needs %s. To install it, run:\n    %s\n' "$1" "$2" >&2
    status=1
}

# The command that installs a package on this system: package DEBIAN FEDORA ALPINE ARCH
package() {
    if command -v apt-get >/dev/null; then
        echo "sudo apt-get install $1"
    elif command -v dnf >/dev/null; then
        echo "sudo dnf install $2"
    elif command -v apk >/dev/null; then
        echo "sudo apk add $3"
    elif command -v pacman >/dev/null; then
        echo "sudo pacman -S $4"
    else
        echo "sudo apt-get install $1    # on Debian and Ubuntu"
    fi
}

# A variable may have a path with spaces, or a program with arguments, as in CC="ccache gcc".
exists() {
    command -v "$1" >/dev/null || command -v "${1%% *}" >/dev/null
}

check_cargo() {
    while read -r key _ value; do
        [ "$key" != rust-version ] || oldest=${value#\"}
    done <"$root/Cargo.toml"
    oldest=${oldest%%\"*}
    rustup="curl --proto '=https' --tlsv1.2 -sSf https://sh.rustup.rs | sh"
    if ! exists "${CARGO:-cargo}"; then
        if [ "${CARGO:-cargo}" = cargo ] && [ -x "${CARGO_HOME:-$HOME/.cargo}/bin/cargo" ]; then
            printf 'the build needs cargo, which is installed but not on the PATH. Run:\n    %s\n' \
                "export PATH=\"${CARGO_HOME:-$HOME/.cargo}/bin:\$PATH\"" >&2
            status=1
        else
            lacks "${CARGO:-cargo}, from Rust $oldest or later" "$rustup"
        fi
        return
    fi
    # Other programs that stand in for cargo have versions of their own.
    case ${CARGO:-cargo} in cargo | */cargo) ;; *) return ;; esac
    ! command -v rustup >/dev/null || rustup='rustup update stable && rustup default stable'
    version=$("${CARGO:-cargo}" --version 2>/dev/null)
    minor=${version#cargo 1.} wanted=${oldest#1.}
    case $version in
    'cargo 1.'*) [ "${minor%%.*}" -ge "${wanted%%.*}" ] || lacks "Rust $oldest or later, but found $version" "$rustup" ;;
    '') lacks "Rust $oldest or later, but cargo doesn't start" "$rustup" ;;
    esac
}

# The packages of most distributions are too old. CMake's makers also publish it on PyPI.
check_cmake() {
    oldest=$(sed -n 's/^cmake_minimum_required(VERSION \(.*\))$/\1/p' "$root/CMakeLists.txt")
    version=$(cmake --version 2>/dev/null | sed -n 's/^cmake version //p')
    if [ -z "$version" ]; then
        lacks "CMake $oldest or later" 'pipx install cmake'
        return
    fi
    major=${version%%.*} minor=${version#*.}
    [ $((major * 1000 + ${minor%%.*})) -ge $((${oldest%.*} * 1000 + ${oldest#*.})) ] ||
        lacks "CMake $oldest or later, but found $version" 'pipx install cmake'
}

# make sets CC to cc by itself. The settings of cargo or CMake may still name another compiler.
has_c_compiler() {
    exists "${CC:-cc}" || { [ "${CC:-cc}" = cc ] && { exists gcc || exists clang; }; }
}

# The examples and the tests need it, but the library doesn't.
knows_c23() {
    echo 'constexpr void *none = nullptr;' | ${CC:-cc} -std=c23 -fsyntax-only -x c - >/dev/null 2>&1
}

python_runs() {
    if command -v "$python" >/dev/null; then "$python" -c "$1"; else $python -c "$1"; fi >/dev/null 2>&1
}

python=${PYTHON:-python3}
for tool; do
    case $tool in
    cargo) check_cargo ;;
    cmake) check_cmake ;;
    cc) has_c_compiler || lacks "a C compiler, but ${CC:-cc} is missing" "$(package 'gcc libc6-dev' gcc build-base gcc)" ;;
    c++) exists "${CXX:-c++}" || lacks "a C++ compiler, but ${CXX:-c++} is missing" "$(package g++ gcc-c++ build-base gcc)" ;;
    c23)
        ! exists "${CC:-cc}" || knows_c23 ||
            lacks "a compiler for C23, such as GCC 16, as ${CC:-cc} or as CC" "$(package clang-22 gcc build-base gcc)"
        ;;
    # The packages of most distributions are too old.
    python)
        python_runs 'import sys; sys.exit(sys.version_info < (3, 15))' ||
            lacks "Python 3.15 or later, as $python or as PYTHON" 'pipx run uv python install --default 3.15'
        ;;
    venv)
        [ -x "${CARGO_TARGET_DIR:-$root/target}/venv/bin/pip" ] || ! exists "$python" || python_runs 'import venv, ensurepip' ||
            lacks "Python's module venv" "$(package python3-venv python3 python3 python)"
        ;;
    maturin) exists "${MATURIN:-maturin}" || lacks maturin 'sh tests/python.sh tools' ;;
    *) exists "$tool" || lacks "$tool" "$(package "$tool" "$tool" "$tool" "$tool")" ;;
    esac
done
exit $status
