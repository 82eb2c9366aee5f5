# What ctest runs: the programs of tests/c and tests/cpp, the examples, and a test of the installed tree.
find_program(GOSSIP_PYTHON python3 DOC "Runs the tests of the installed tree, which need pytest")
add_test(NAME gossip-examples
    COMMAND "${GOSSIP_PYTHON}" tests/install/examples.py "${PROJECT_BINARY_DIR}/examples"
    WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")
# It looks for the library where most systems have it.
if(GOSSIP_INSTALL AND CMAKE_INSTALL_LIBDIR STREQUAL lib)
    add_test(NAME gossip-install
        COMMAND "${GOSSIP_PYTHON}" -m pytest -q -p no:cacheprovider --confcutdir=tests/install tests/install
        WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")
    set_tests_properties(gossip-install PROPERTIES ENVIRONMENT "GOSSIP_TEST_CMAKE_BUILD=${PROJECT_BINARY_DIR}")
endif()

# ctest builds the programs when it needs them, so `ctest -LE programs` saves that time.
add_custom_target(gossip-test-programs)
add_test(NAME gossip-build-programs
    COMMAND "${CMAKE_COMMAND}" --build "${CMAKE_BINARY_DIR}" --config "$<CONFIG>" --target gossip-test-programs)
set_tests_properties(gossip-build-programs PROPERTIES FIXTURES_SETUP gossip-programs LABELS programs RUN_SERIAL ON)

file(GLOB gossip_programs CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/tests/c/*.c" "${PROJECT_SOURCE_DIR}/tests/cpp/*.cpp")
if(NOT GOSSIP_SHARED)
    list(FILTER gossip_programs EXCLUDE REGEX "/loading\\.c$")
endif()
foreach(source IN LISTS gossip_programs)
    string(REGEX REPLACE "^.*/([a-z]+)/([^/.]+)\\.[a-z]+$" "\\1-\\2" file "${source}")
    # The file has no such prefix, because the tests recognise the library's threads by it.
    set(name gossip-${file})
    add_executable(${name} EXCLUDE_FROM_ALL "${source}")
    add_dependencies(gossip-test-programs ${name})
    set_target_properties(${name} PROPERTIES OUTPUT_NAME ${file} RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests"
        C_STANDARD 23 C_EXTENSIONS OFF CXX_STANDARD 23 CXX_EXTENSIONS OFF)
    if(name STREQUAL gossip-c-loading)
        # It loads the library by itself.
        add_dependencies(${name} gossip-shared)
        target_include_directories(${name} PRIVATE "${PROJECT_SOURCE_DIR}/include")
        target_link_libraries(${name} PRIVATE ${CMAKE_DL_LIBS})
        add_test(NAME ${name} COMMAND ${name} "${gossip_shared}")
    else()
        target_link_libraries(${name} PRIVATE gossip::gossip Threads::Threads)
        add_test(NAME ${name} COMMAND ${name})
    endif()
    set_tests_properties(${name} PROPERTIES FIXTURES_REQUIRED gossip-programs LABELS programs TIMEOUT 600)
endforeach()
target_compile_options(gossip-cpp-plain PRIVATE -fno-exceptions -fno-rtti)
