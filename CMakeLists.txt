# libgossip for C and C++: built by cargo, used by add_subdirectory, or installed and found by
# find_package(gossip) and pkg-config. Either way there are two targets:
#
#   gossip::gossip    the shared library; the static one where only that is built
#   gossip::static    the static library, with the system libraries that it needs
#
# At the top level, it also builds and installs the command gossip.
cmake_minimum_required(VERSION 4.4)

# The version is that of the workspace.
file(STRINGS Cargo.toml gossip_version REGEX "^version = " LIMIT_COUNT 1)
string(REGEX REPLACE "^version = \"([0-9.]+).*" "\\1" gossip_version "${gossip_version}")
project(gossip VERSION ${gossip_version} LANGUAGES C
    DESCRIPTION "gossip pools and application protocols on one port")

if(CMAKE_SOURCE_DIR STREQUAL PROJECT_SOURCE_DIR)
    set(gossip_top_level ON)
else()
    set(gossip_top_level OFF)
endif()

option(GOSSIP_SHARED "Build and install the shared library" ON)
option(GOSSIP_STATIC "Build and install the static library" ON)
option(GOSSIP_COMMAND "Build and install the command gossip" ${gossip_top_level})
option(GOSSIP_INSTALL "Make install rules" ${gossip_top_level})
option(GOSSIP_INSTALL_RUNTIME "Without GOSSIP_INSTALL, still install the shared library, and the command if it is built" ON)
option(GOSSIP_EXAMPLES "Build the C examples" OFF)
option(GOSSIP_TESTS "Add tests for ctest, which build the examples" OFF)
option(GOSSIP_OFFLINE "Use only crates that cargo has already downloaded" OFF)
option(GOSSIP_OPTIMISE "Build with fat LTO and a profile; needs Python and llvm-profdata" OFF)
set(GOSSIP_PROFILE release CACHE STRING "The profile that cargo builds: release or dev")
set(GOSSIP_CARGO_FLAGS "" CACHE STRING "More options for cargo build, separated by semicolons")
set(GOSSIP_CARGO_COMMAND build CACHE STRING "The cargo subcommand: build, or zigbuild for an older glibc")
set(GOSSIP_RUST_TARGET "" CACHE STRING "The target triple to build for; empty for this machine's")
set(GOSSIP_TARGET_DIR "" CACHE PATH "Where cargo builds; empty for CARGO_TARGET_DIR, else the build folder")
set(GOSSIP_NATIVE_COMMAND "" CACHE FILEPATH
    "In a cross build, a gossip of this version that prints the man page and the completions; empty to build one")
find_program(GOSSIP_CARGO NAMES "$ENV{CARGO}" cargo PATHS "$ENV{CARGO_HOME}/bin" "$ENV{HOME}/.cargo/bin"
    DOC "The cargo that builds libgossip")

if(NOT GOSSIP_CARGO)
    message(FATAL_ERROR "cargo was not found: install Rust, or set GOSSIP_CARGO. To install Rust, run:\n"
        "  curl --proto '=https' --tlsv1.2 -sSf https://sh.rustup.rs | sh")
elseif(NOT GOSSIP_SHARED AND NOT GOSSIP_STATIC)
    message(FATAL_ERROR "GOSSIP_SHARED and GOSSIP_STATIC are both OFF: no library is left to build")
elseif(GOSSIP_OPTIMISE AND NOT GOSSIP_PROFILE STREQUAL release)
    message(FATAL_ERROR "GOSSIP_OPTIMISE needs GOSSIP_PROFILE=release, not ${GOSSIP_PROFILE}")
endif()

include(GNUInstallDirs)
include(cmake/cargo.cmake)
if(GOSSIP_COMMAND)
    include(cmake/command.cmake)
endif()

# The targets, for those who add this folder to their own build.
if(GOSSIP_SHARED)
    add_library(gossip::gossip SHARED IMPORTED GLOBAL)
    add_dependencies(gossip::gossip gossip-shared)
    set_target_properties(gossip::gossip PROPERTIES
        IMPORTED_LOCATION "${gossip_shared}"
        IMPORTED_SONAME "${gossip_soname}"
        INTERFACE_INCLUDE_DIRECTORIES "${PROJECT_SOURCE_DIR}/include")
endif()
if(GOSSIP_STATIC)
    add_library(gossip::static STATIC IMPORTED GLOBAL)
    add_dependencies(gossip::static gossip-static)
    set_target_properties(gossip::static PROPERTIES
        IMPORTED_LOCATION "${gossip_static}"
        IMPORTED_LINK_INTERFACE_LANGUAGES C
        INTERFACE_COMPILE_DEFINITIONS GOSSIP_STATIC
        INTERFACE_LINK_LIBRARIES "${gossip_system_libs}"
        INTERFACE_INCLUDE_DIRECTORIES "${PROJECT_SOURCE_DIR}/include")
    if(NOT GOSSIP_SHARED)
        add_library(gossip::gossip INTERFACE IMPORTED GLOBAL)
        set_target_properties(gossip::gossip PROPERTIES INTERFACE_LINK_LIBRARIES gossip::static)
    endif()
endif()

if(GOSSIP_INSTALL)
    include(cmake/install.cmake)
elseif(GOSSIP_INSTALL_RUNTIME AND GOSSIP_SHARED)
    # Optional, because a project may build only targets that don't need it.
    install(PROGRAMS "${gossip_shared}" DESTINATION "${CMAKE_INSTALL_LIBDIR}" OPTIONAL)
    if(CMAKE_SYSTEM_NAME STREQUAL Linux)
        install(FILES "${gossip_lib}/${gossip_soname}" DESTINATION "${CMAKE_INSTALL_LIBDIR}" OPTIONAL)
    endif()
endif()
if(GOSSIP_COMMAND AND GOSSIP_INSTALL_RUNTIME AND NOT GOSSIP_INSTALL)
    install(PROGRAMS "${gossip_command}" TYPE BIN)
endif()
if(GOSSIP_EXAMPLES OR GOSSIP_TESTS)
    include(cmake/examples.cmake)
endif()
if(GOSSIP_TESTS)
    enable_testing()
    include(cmake/tests.cmake)
elseif(gossip_top_level)
    enable_testing()
    set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES "${PROJECT_SOURCE_DIR}/cmake/no-tests.cmake")
endif()
