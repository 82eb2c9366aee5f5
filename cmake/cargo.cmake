# Builds libgossip with cargo, and gives the files the names that linkers and loaders expect.
#
# Sets gossip_shared, gossip_static: the files; gossip_soname, gossip_links: the shared library's
# other names; gossip_system_libs: what a program with the static library links besides.

set(gossip_target_dir "${GOSSIP_TARGET_DIR}")
if(NOT gossip_target_dir)
    set(gossip_target_dir "$ENV{CARGO_TARGET_DIR}")
endif()
if(NOT gossip_target_dir)
    set(gossip_target_dir "${PROJECT_BINARY_DIR}/cargo")
endif()
get_filename_component(gossip_target_dir "${gossip_target_dir}" ABSOLUTE)
get_filename_component(gossip_cargo_dir "${GOSSIP_CARGO}" DIRECTORY)
find_program(GOSSIP_RUSTC NAMES "$ENV{RUSTC}" rustc HINTS "${gossip_cargo_dir}" DOC "The compiler of GOSSIP_CARGO")

# command.cmake uses these too. The first are for every call of cargo, and the second for what is installed.
set(gossip_common_flags --manifest-path "${PROJECT_SOURCE_DIR}/Cargo.toml" --locked)
set(gossip_build_flags --profile "${GOSSIP_PROFILE}" ${GOSSIP_CARGO_FLAGS})
# A copy of the sources may have lost the permission to run .cargo/rustc.
execute_process(COMMAND "${PROJECT_SOURCE_DIR}/.cargo/rustc" true RESULT_VARIABLE gossip_failed)
if(gossip_failed)
    list(APPEND gossip_common_flags --config "build.rustc-wrapper=''")
endif()
if(GOSSIP_OFFLINE)
    list(APPEND gossip_common_flags --offline)
endif()
if(GOSSIP_PROFILE STREQUAL dev)
    set(gossip_output_dir debug)
else()
    set(gossip_output_dir "${GOSSIP_PROFILE}")
endif()
if(GOSSIP_RUST_TARGET)
    list(APPEND gossip_build_flags --target "${GOSSIP_RUST_TARGET}")
    # cargo zigbuild takes the version of glibc with the target, as in x86_64-unknown-linux-gnu.2.17.
    string(REGEX REPLACE "\\.[0-9.]+$" "" gossip_triple "${GOSSIP_RUST_TARGET}")
    string(PREPEND gossip_output_dir "${gossip_triple}/")
endif()

set(gossip_flags --package gossip-ffi --lib ${gossip_common_flags} ${gossip_build_flags})
# By default Rust links musl statically, and then builds no shared library.
list(APPEND gossip_flags --config "${CMAKE_CURRENT_LIST_DIR}/musl.toml")
if(GOSSIP_OPTIMISE)
    find_program(GOSSIP_PYTHON python3 DOC "Runs the optimised build")
    if(NOT GOSSIP_PYTHON)
        message(FATAL_ERROR "GOSSIP_OPTIMISE needs python3: install it, or set GOSSIP_PYTHON")
    endif()
    set(gossip_optimiser "${CMAKE_COMMAND}" -E env "RUSTC=${GOSSIP_RUSTC}"
        "${GOSSIP_PYTHON}" "${PROJECT_SOURCE_DIR}/packaging/optimise.py" "${gossip_target_dir}/optimised")
    set(gossip_made "${gossip_target_dir}/optimised/final/${gossip_output_dir}")
else()
    set(gossip_optimiser "")
    list(APPEND gossip_flags --target-dir "${gossip_target_dir}")
    set(gossip_made "${gossip_target_dir}/${gossip_output_dir}")
endif()
set(gossip_made_shared "${gossip_made}/${CMAKE_SHARED_LIBRARY_PREFIX}gossip${CMAKE_SHARED_LIBRARY_SUFFIX}")
set(gossip_made_static "${gossip_made}/${CMAKE_STATIC_LIBRARY_PREFIX}gossip${CMAKE_STATIC_LIBRARY_SUFFIX}")

# Without a toolchain file, CMake's compiler and binutils are for this machine, and are useless for another processor.
set(gossip_tools "")
if(gossip_triple AND NOT CMAKE_CROSSCOMPILING AND NOT gossip_triple MATCHES "^${CMAKE_SYSTEM_PROCESSOR}-")
    string(REPLACE "-unknown" "" gossip_tools "${gossip_triple}")
    string(REGEX REPLACE "^armv[0-9]+" "arm" gossip_tools "${gossip_tools}")
endif()

# glibc unwinds with libgcc in pthread_cancel and pthread_exit. That crashes in Rust frames that use zig's own unwinder.
set(gossip_environment "")
if(GOSSIP_CARGO_COMMAND STREQUAL zigbuild AND gossip_triple MATCHES "-linux-gnu")
    set(gossip_gcc "${CMAKE_C_COMPILER}")
    if(gossip_tools)
        set(gossip_gcc "${gossip_tools}-gcc")
    endif()
    execute_process(COMMAND "${gossip_gcc}" -print-file-name=libgcc_s.so.1
        OUTPUT_VARIABLE gossip_libgcc OUTPUT_STRIP_TRAILING_WHITESPACE)
    if(NOT IS_ABSOLUTE "${gossip_libgcc}")
        message(FATAL_ERROR "${gossip_gcc} did not find libgcc_s.so.1: install GCC for ${gossip_triple}")
    endif()
    set(gossip_environment "${CMAKE_COMMAND}" -E env "GOSSIP_UNWINDER=${gossip_libgcc}")
endif()

# Runs in every build: cargo knows what is stale.
add_custom_target(gossip-cargo
    COMMAND ${gossip_environment} ${gossip_optimiser} "${GOSSIP_CARGO}" ${GOSSIP_CARGO_COMMAND} ${gossip_flags}
    BYPRODUCTS "${gossip_made_shared}" "${gossip_made_static}"
    WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}"
    COMMENT "Building libgossip ${PROJECT_VERSION} (cargo, ${GOSSIP_PROFILE})"
    VERBATIM USES_TERMINAL)

set(gossip_lib "${PROJECT_BINARY_DIR}/lib")
file(MAKE_DIRECTORY "${gossip_lib}")

if(GOSSIP_SHARED)
    get_filename_component(gossip_name "${gossip_made_shared}" NAME)
    if(CMAKE_SYSTEM_NAME STREQUAL Linux)
        # Before 1.0 a minor version may break programs, so it is part of the name (gossip-ffi/build.rs).
        set(gossip_soname "${gossip_name}.${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}")
        set(gossip_shared "${gossip_lib}/${gossip_name}.${PROJECT_VERSION}")
        set(gossip_links "${gossip_lib}/${gossip_soname}" "${gossip_lib}/${gossip_name}")
        set(gossip_make_links
            COMMAND "${CMAKE_COMMAND}" -E create_symlink "${gossip_name}.${PROJECT_VERSION}" "${gossip_soname}"
            COMMAND "${CMAKE_COMMAND}" -E create_symlink "${gossip_soname}" "${gossip_name}")
    elseif(APPLE)
        set(gossip_file "libgossip.${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}.dylib")
        set(gossip_soname "@rpath/${gossip_file}")
        set(gossip_shared "${gossip_lib}/${gossip_file}")
        set(gossip_links "${gossip_lib}/${gossip_name}")
        set(gossip_make_links COMMAND "${CMAKE_COMMAND}" -E create_symlink "${gossip_file}" "${gossip_name}")
    else()
        set(gossip_soname "${gossip_name}")
        set(gossip_shared "${gossip_lib}/${gossip_name}")
        set(gossip_links "")
        set(gossip_make_links "")
    endif()
    add_custom_command(OUTPUT "${gossip_shared}" ${gossip_links}
        COMMAND "${CMAKE_COMMAND}" -E copy "${gossip_made_shared}" "${gossip_shared}"
        ${gossip_make_links}
        DEPENDS gossip-cargo "${gossip_made_shared}"
        WORKING_DIRECTORY "${gossip_lib}" VERBATIM)
    add_custom_target(gossip-shared ALL DEPENDS "${gossip_shared}")
endif()

if(GOSSIP_STATIC)
    get_filename_component(gossip_name "${gossip_made_static}" NAME)
    set(gossip_static "${gossip_lib}/${gossip_name}")
    set(gossip_ld "${CMAKE_LINKER}")
    set(gossip_objcopy "${CMAKE_OBJCOPY}")
    set(gossip_ar "${CMAKE_AR}")
    if(gossip_tools)
        # Binutils don't depend on the C library.
        string(REPLACE "musl" "gnu" gossip_gnu_tools "${gossip_tools}")
        foreach(gossip_tool ld objcopy ar)
            set(gossip_found "GOSSIP_${gossip_tools}-${gossip_tool}")
            find_program(${gossip_found} NAMES "${gossip_tools}-${gossip_tool}" "${gossip_gnu_tools}-${gossip_tool}")
            if(${gossip_found})
                set(gossip_${gossip_tool} "${${gossip_found}}")
            else()
                message(WARNING "${gossip_gnu_tools}-${gossip_tool} was not found: install binutils for the target")
            endif()
        endforeach()
    endif()
    add_custom_command(OUTPUT "${gossip_static}"
        COMMAND "${CMAKE_COMMAND}" "-DFROM=${gossip_made_static}" "-DTO=${gossip_static}" "-DLD=${gossip_ld}"
            "-DHEADER=${PROJECT_SOURCE_DIR}/include/gossip/gossip.h" "-DOBJCOPY=${gossip_objcopy}" "-DAR=${gossip_ar}"
            -P "${CMAKE_CURRENT_LIST_DIR}/hide.cmake"
        DEPENDS gossip-cargo "${gossip_made_static}" "${CMAKE_CURRENT_LIST_DIR}/hide.cmake"
        VERBATIM)
    add_custom_target(gossip-static ALL DEPENDS "${gossip_static}")

    # The compiler knows what its standard library needs; no crate of ours needs more, which the
    # programs that tests/install links would show.
    set(gossip_target_flag "")
    if(GOSSIP_RUST_TARGET)
        set(gossip_target_flag --target "${gossip_triple}")
    endif()
    file(WRITE "${PROJECT_BINARY_DIR}/empty.rs" "")
    execute_process(
        COMMAND "${GOSSIP_RUSTC}" empty.rs --crate-type staticlib --print native-static-libs ${gossip_target_flag}
            -Ctarget-feature=-crt-static
        WORKING_DIRECTORY "${PROJECT_BINARY_DIR}"
        RESULT_VARIABLE gossip_failed ERROR_VARIABLE gossip_output)
    if(gossip_failed OR NOT gossip_output MATCHES "native-static-libs: ([^\n]*)")
        message(FATAL_ERROR "${GOSSIP_RUSTC} did not report which system libraries it needs:\n${gossip_output}")
    endif()
    string(STRIP "${CMAKE_MATCH_1}" gossip_system_libs)
    string(REPLACE " " ";" gossip_system_libs "${gossip_system_libs}")
    # The unwinder has another name in static programs (gcc_eh). Compilers add the right one by themselves.
    if(CMAKE_SYSTEM_NAME STREQUAL Linux)
        list(REMOVE_ITEM gossip_system_libs -lgcc_s)
    endif()
endif()
