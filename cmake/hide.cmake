# Turns the archive FROM, which has thousands of global Rust symbols, into the archive TO: one object that exports only
# the C interface. A program can then link other Rust libraries too.
#
# This needs GNU binutils. With other tools the archive is copied unchanged, with a warning.

function(run)
    execute_process(COMMAND ${ARGN} RESULT_VARIABLE failed ERROR_VARIABLE error)
    if(failed)
        string(REPLACE ";" " " command "${ARGN}")
        set(error "${command}: ${failed}\n${error}" PARENT_SCOPE)
    endif()
endfunction()

# The roots of what is kept are the functions of the header.
file(STRINGS "${HEADER}" lines REGEX "^(GOSSIP_API|[a-z]).*[ *]gossip_[a-z0-9_]+\\(")
string(REGEX MATCHALL "gossip_[a-z0-9_]+\\(" functions "${lines}")
string(REGEX REPLACE "([a-z0-9_]+)\\(;?" "-u \\1\n" roots "${functions}")
file(WRITE "${TO}.roots" "${roots}")
file(REMOVE "${TO}")

# Debug information would be nine tenths of the archive, and would end up in every program. gossip-ffi/build.rs
# explains --wrap.
set(error "")
run("${LD}" -r --gc-sections --strip-debug --wrap=__cxa_thread_atexit_impl "@${TO}.roots" -o "${TO}.o" "${FROM}")
if(NOT error)
    # Every Rust library has a section group with the same name. The linker would keep only one, although ours has
    # become local.
    run("${OBJCOPY}" --wildcard "--keep-global-symbol=gossip_*" --strip-unneeded "--remove-section=.llvm*"
        --remove-section=.group "${TO}.o")
endif()
if(NOT error)
    run("${AR}" rcsD "${TO}" "${TO}.o")
endif()
file(REMOVE "${TO}.o" "${TO}.roots")

if(error)
    message(WARNING "the Rust symbols in ${TO} stay visible\n${error}")
    configure_file("${FROM}" "${TO}" COPYONLY)
endif()
