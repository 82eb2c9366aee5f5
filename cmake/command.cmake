# Builds the command gossip with cargo, and prints its man page and its completions into files. It needs cargo.cmake.
#
# Sets gossip_command: the program; gossip_printed: the folder with the other files.

# The command has a call of its own. In a common call, its dependencies would turn on features of the library's crates.
# Without musl.toml, the program is static for musl.
set(gossip_made_command "${gossip_target_dir}/${gossip_output_dir}/gossip")
add_custom_target(gossip-cargo-command
    COMMAND "${GOSSIP_CARGO}" ${GOSSIP_CARGO_COMMAND} --package gossip-command --bin gossip ${gossip_common_flags}
        ${gossip_build_flags} --target-dir "${gossip_target_dir}"
    BYPRODUCTS "${gossip_made_command}"
    WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}"
    COMMENT "Building the command gossip ${PROJECT_VERSION} (cargo, ${GOSSIP_PROFILE})"
    VERBATIM USES_TERMINAL)

set(gossip_command "${PROJECT_BINARY_DIR}/bin/gossip")
set(gossip_printed "${PROJECT_BINARY_DIR}/share")
file(MAKE_DIRECTORY "${PROJECT_BINARY_DIR}/bin" "${gossip_printed}")
add_custom_command(OUTPUT "${gossip_command}"
    COMMAND "${CMAKE_COMMAND}" -E copy "${gossip_made_command}" "${gossip_command}"
    DEPENDS gossip-cargo-command "${gossip_made_command}"
    VERBATIM)
set(gossip_command_files "${gossip_command}")

if(GOSSIP_INSTALL)
    if(GOSSIP_NATIVE_COMMAND)
        set(gossip_printer "${GOSSIP_NATIVE_COMMAND}")
    elseif(CMAKE_CROSSCOMPILING OR gossip_tools)
        # The program can't run on this machine, so an unoptimised build for this machine prints the files.
        set(gossip_printer "${GOSSIP_CARGO}" run --quiet --package gossip-command ${gossip_common_flags}
            --target host-tuple --config profile.dev.opt-level=0 --target-dir "${gossip_target_dir}/native" --)
    else()
        set(gossip_printer "${gossip_command}")
    endif()
    add_custom_command(
        OUTPUT "${gossip_printed}/gossip.1"
            "${gossip_printed}/gossip.bash" "${gossip_printed}/_gossip" "${gossip_printed}/gossip.fish"
        COMMAND ${gossip_printer} man > "${gossip_printed}/gossip.1"
        COMMAND ${gossip_printer} completion bash > "${gossip_printed}/gossip.bash"
        COMMAND ${gossip_printer} completion zsh > "${gossip_printed}/_gossip"
        COMMAND ${gossip_printer} completion fish > "${gossip_printed}/gossip.fish"
        DEPENDS "${gossip_command}"
        WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}"
        COMMENT "Writing the man page and the completions"
        VERBATIM)
    list(APPEND gossip_command_files "${gossip_printed}/gossip.1")
endif()
add_custom_target(gossip-command ALL DEPENDS ${gossip_command_files})
