# What ctest runs: the examples, a test of the installed tree, and the programs of tests/c and tests/cpp.
find_program(GOSSIP_PYTHON python3 DOC "Runs the tests of the installed tree, which need pytest")
add_test(NAME gossip-examples
    COMMAND "${GOSSIP_PYTHON}" tests/install/examples.py "${PROJECT_BINARY_DIR}/examples"
    WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")
# It looks for the library and the command where most systems have them.
if(GOSSIP_INSTALL AND GOSSIP_COMMAND AND CMAKE_INSTALL_LIBDIR STREQUAL lib)
    add_test(NAME gossip-install
        COMMAND "${GOSSIP_PYTHON}" -m pytest -q -p no:cacheprovider --confcutdir=tests/install tests/install
        WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")
    set_tests_properties(gossip-install PROPERTIES ENVIRONMENT "GOSSIP_TEST_CMAKE_BUILD=${PROJECT_BINARY_DIR}")
endif()

if(NOT GOSSIP_SHARED)
    set(GOSSIP_TEST_WITH static)
endif()
add_subdirectory(tests)
