# The install rules. No installed file contains the prefix, so the tree can be moved.
include(CMakePackageConfigHelpers)

set(gossip_package "${CMAKE_INSTALL_LIBDIR}/cmake/gossip")
set(gossip_pkgconfig "${CMAKE_INSTALL_LIBDIR}/pkgconfig")
set(gossip_doc "${CMAKE_INSTALL_DATADIR}/doc/gossip")
set(gossip_out "${PROJECT_BINARY_DIR}/install")

install(DIRECTORY include/gossip DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}" FILES_MATCHING PATTERN "*.h" PATTERN "*.hpp" PATTERN "*.json")
install(FILES LICENSE-MIT LICENSE-APACHE packaging/THIRD_PARTY.md DESTINATION "${gossip_doc}")
install(FILES cmake/checkers/valgrind.supp cmake/checkers/tsan.supp DESTINATION "${CMAKE_INSTALL_DATADIR}/gossip")
install(DIRECTORY docs/ DESTINATION "${gossip_doc}/manual")
# The manual links to all of them.
install(DIRECTORY examples DESTINATION "${gossip_doc}" REGEX "/(__pycache__|node_modules|\\.[a-z]+_cache)$" EXCLUDE)
# The installed changelog links to manual/ instead of docs/. Links to the contributors' pages become plain text.
file(READ CHANGELOG.md gossip_changelog)
string(REPLACE "](docs/" "](manual/" gossip_changelog "${gossip_changelog}")
string(REGEX REPLACE "\\[([^]]+)\\]\\(([A-Z]|bench/|design/)[^)]*\\)" "\\1" gossip_changelog "${gossip_changelog}")
file(WRITE "${gossip_out}/CHANGELOG.md" "${gossip_changelog}")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS CHANGELOG.md)
install(FILES "${gossip_out}/CHANGELOG.md" DESTINATION "${gossip_doc}")
if(GOSSIP_COMMAND)
    install(PROGRAMS "${gossip_command}" TYPE BIN)
    install(FILES "${gossip_printed}/gossip.1" DESTINATION "${CMAKE_INSTALL_MANDIR}/man1")
    install(FILES "${gossip_printed}/gossip.bash" DESTINATION "${CMAKE_INSTALL_DATADIR}/bash-completion/completions"
        RENAME gossip)
    install(FILES "${gossip_printed}/_gossip" DESTINATION "${CMAKE_INSTALL_DATADIR}/zsh/site-functions")
    install(FILES "${gossip_printed}/gossip.fish" DESTINATION "${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d")
endif()
if(GOSSIP_SHARED)
    install(PROGRAMS "${gossip_shared}" DESTINATION "${CMAKE_INSTALL_LIBDIR}")
    install(FILES ${gossip_links} DESTINATION "${CMAKE_INSTALL_LIBDIR}")
    get_filename_component(gossip_shared_name "${gossip_shared}" NAME)
endif()
if(GOSSIP_STATIC)
    install(FILES "${gossip_static}" DESTINATION "${CMAKE_INSTALL_LIBDIR}")
    get_filename_component(gossip_static_name "${gossip_static}" NAME)
    # A second name, for gossip-static.pc. -lgossip would choose the shared library, and pkg_check_modules treats a
    # path as a linker option, which it puts before the objects.
    set(gossip_static_link "${gossip_out}/${CMAKE_STATIC_LIBRARY_PREFIX}gossip-static${CMAKE_STATIC_LIBRARY_SUFFIX}")
    file(MAKE_DIRECTORY "${gossip_out}")
    file(CREATE_LINK "${gossip_static_name}" "${gossip_static_link}" SYMBOLIC)
    install(FILES "${gossip_static_link}" DESTINATION "${CMAKE_INSTALL_LIBDIR}")
endif()

# pkg-config: paths as seen from the .pc file, unless the library's folder is not below the prefix.
set(gossip_pc_cflags "-I\${includedir}")
set(gossip_pc_search "-L\${libdir}")
string(REPLACE ";" " " gossip_private_libs "${gossip_system_libs}")
# -lgossip is the static library where the shared one is not installed, or packaged by itself. The linker then
# needs the system's libraries, which on Linux are all parts of the C library. They are plain -l options, because cgo
# refuses libraries inside -Wl.
set(gossip_libs_if_static "")
if(NOT GOSSIP_SHARED OR (GOSSIP_STATIC AND CMAKE_SYSTEM_NAME STREQUAL Linux))
    set(gossip_libs_if_static " ${gossip_private_libs}")
endif()
if(IS_ABSOLUTE "${CMAKE_INSTALL_LIBDIR}")
    set(gossip_pc_prefix "${CMAKE_INSTALL_PREFIX}")
    set(gossip_pc_libdir "${CMAKE_INSTALL_LIBDIR}")
else()
    file(RELATIVE_PATH gossip_up "/${gossip_pkgconfig}" /)
    string(REGEX REPLACE "/$" "" gossip_up "${gossip_up}")
    set(gossip_pc_prefix "\${pcfiledir}/${gossip_up}")
    # These paths already contain a sysroot, but pkg-config 0.29 puts it before each -I and -L again. So a second flag
    # goes up to the root first. That one is wrong for a relative PKG_CONFIG_PATH; compilers skip a missing folder.
    string(REPEAT "/.." 16 gossip_pc_root)
    string(APPEND gossip_pc_cflags " -I${gossip_pc_root}\${includedir}")
    string(APPEND gossip_pc_search " -L${gossip_pc_root}\${libdir}")
    set(gossip_pc_libdir "\${prefix}/${CMAKE_INSTALL_LIBDIR}")
endif()
if(IS_ABSOLUTE "${CMAKE_INSTALL_INCLUDEDIR}")
    set(gossip_pc_includedir "${CMAKE_INSTALL_INCLUDEDIR}")
else()
    set(gossip_pc_includedir "\${prefix}/${CMAKE_INSTALL_INCLUDEDIR}")
endif()
configure_file(cmake/gossip.pc.in "${gossip_out}/gossip.pc" @ONLY)
install(FILES "${gossip_out}/gossip.pc" DESTINATION "${gossip_pkgconfig}")
if(GOSSIP_STATIC)
    configure_file(cmake/gossip-static.pc.in "${gossip_out}/gossip-static.pc" @ONLY)
    install(FILES "${gossip_out}/gossip-static.pc" DESTINATION "${gossip_pkgconfig}")
endif()

# CMake. A project that asks for 0.1 also gets 0.2, because its sources still compile; see docs/reference/compatibility.md.
configure_package_config_file(cmake/gossipConfig.cmake.in "${gossip_out}/gossipConfig.cmake"
    INSTALL_DESTINATION "${gossip_package}" PATH_VARS CMAKE_INSTALL_INCLUDEDIR CMAKE_INSTALL_LIBDIR
    NO_SET_AND_CHECK_MACRO NO_CHECK_REQUIRED_COMPONENTS_MACRO)
write_basic_package_version_file("${gossip_out}/gossipConfigVersion.cmake" COMPATIBILITY SameMajorVersion)
install(FILES "${gossip_out}/gossipConfig.cmake" "${gossip_out}/gossipConfigVersion.cmake"
    DESTINATION "${gossip_package}")
