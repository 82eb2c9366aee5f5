# The test programs in C and C++, for ctest. Each file is one test, and a comment in it can say how to build and run it.
# README.md lists these marks, and CMakePresets.json says which folders each preset tests.
cmake_minimum_required(VERSION 4.4)
project(gossip-tests LANGUAGES C CXX)
enable_testing()

set(GOSSIP_TEST_SOURCES "c/*.c;cpp/*.cpp" CACHE STRING "Patterns for the files to test")
set(GOSSIP_TEST_WITH "" CACHE STRING "The conditions of this build, which the mark not_with refers to")
cmake_path(GET PROJECT_SOURCE_DIR PARENT_PATH root)
set(GOSSIP_HEADER_DIR "${root}/include" CACHE PATH "The folder with gossip/gossip.h")

# Tests call `connect`, which would otherwise join the developer's own pool.
file(STRINGS "${root}/.cargo/config.toml" environment REGEX "^GOSSIP_[A-Z_]+ =")
list(TRANSFORM environment REPLACE " =.*" "=unset:")

# With GOSSIP_TESTS, the project above has built the library.
if(PROJECT_IS_TOP_LEVEL)
    set(GOSSIP_LIBRARY_DIR "${root}/target/debug" CACHE PATH "The folder with libgossip.so")
    add_library(gossip::gossip SHARED IMPORTED)
    set_property(TARGET gossip::gossip PROPERTY IMPORTED_LOCATION "${GOSSIP_LIBRARY_DIR}/libgossip.so")
    # This variable outranks the run path (ld.so(8)), and may lead to an installed library.
    list(APPEND environment "LD_LIBRARY_PATH=path_list_prepend:${GOSSIP_LIBRARY_DIR}")
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_EXTENSIONS OFF)
if(NOT CMAKE_CXX_STANDARD)
    set(CMAKE_CXX_STANDARD 23)
endif()
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_LINK_DEPENDS_NO_SHARED ON)
set(warnings -Wall -Wextra -Wconversion -pedantic)
# Full debug information would add half to the time of each compilation in C++.
add_compile_options(${warnings} -pthread "$<IF:$<COMPILE_LANGUAGE:C>,-g,-g1;-Wshadow>")
link_libraries(-pthread ${CMAKE_DL_LIBS})
include_directories("${GOSSIP_HEADER_DIR}" cpp)

# Of the installed suppressions, only the release build needs those that aren't for leaks. They could hide a bug here.
file(READ "${root}/cmake/checkers/valgrind.supp" suppressions)
string(REGEX MATCHALL "{[^}]*Memcheck:Leak[^}]*}\n" suppressions "${suppressions}")
file(WRITE "${PROJECT_BINARY_DIR}/leaks.supp" ${suppressions})

execute_process(COMMAND id -u OUTPUT_VARIABLE user OUTPUT_STRIP_TRAILING_WHITESPACE)

# Sets `mark_NAME` for each comment `ctest: NAME` or `ctest: NAME(WORDS)` of the file.
function(read_marks source)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${source}")
    file(READ "${source}" text)
    string(REGEX MATCHALL "ctest: [a-z_]+(\\([^)]*\\))?" marks "${text}")
    foreach(mark IN LISTS marks)
        if(mark MATCHES "^ctest: (apart|leaks|portable|root)$")
            set(mark_${CMAKE_MATCH_1} ON PARENT_SCOPE)
        elseif(mark MATCHES "^ctest: (defect|error|flags|needs|not_with|standard)\\((.+)\\)$")
            string(REPLACE " " ";" words "${CMAKE_MATCH_2}")
            set(mark_${CMAKE_MATCH_1} ${mark_${CMAKE_MATCH_1}} ${words})
            set(mark_${CMAKE_MATCH_1} ${mark_${CMAKE_MATCH_1}} PARENT_SCOPE)
        else()
            message(FATAL_ERROR "${source} has the unknown mark `${mark}`; tests/README.md lists the marks")
        endif()
    endforeach()
endfunction()

# ctest doesn't show the output of a skipped test, so its name has the reason.
function(add_skipped name missing)
    add_test(NAME "${name}: needs ${missing}" COMMAND false)
    set_tests_properties("${name}: needs ${missing}" PROPERTIES SKIP_RETURN_CODE 1)
endfunction()

# The further arguments are the command.
function(add_run name)
    add_test(NAME ${name} COMMAND ${ARGN})
    # AddressSanitizer reports the stack of a cancelled thread when it removes its own signal stack:
    # github.com/google/sanitizers/issues/1399. ThreadSanitizer doesn't know Rust's locks and atomics.
    set(options "ASAN_OPTIONS=use_sigaltstack=0:detect_leaks=$<NOT:$<BOOL:${mark_leaks}>>"
        "TSAN_OPTIONS=ignore_noninstrumented_modules=1 suppressions=\"${root}/cmake/checkers/tsan.supp\"")
    # A forked child loses the memory of its parent's threads. So for valgrind a leak doesn't change the exit status,
    # and only the first process reports. Any other error in a child gives that child the status 9.
    if(NOT mark_leaks)
        list(APPEND options VALGRIND_OPTS=--leak-check=full)
    endif()
    set_tests_properties(${name} PROPERTIES ENVIRONMENT "${options}" ENVIRONMENT_MODIFICATION "${environment}"
        FAIL_REGULAR_EXPRESSION "lost in loss record")
    # A defect must fail an ordinary test, and the checker's report must be the reason.
    if(mark_defect)
        set_tests_properties(${name} PROPERTIES WILL_FAIL ON)
        add_test(NAME ${name}-report COMMAND ${ARGN})
        list(JOIN mark_defect " " text)
        set_tests_properties(${name}-report PROPERTIES ENVIRONMENT "${options}" ENVIRONMENT_MODIFICATION "${environment}"
            PASS_REGULAR_EXPRESSION "${text}")
    endif()
endfunction()

# Compiles the program `file`. It lacks the prefix of its target, by which the tests recognise the library's threads.
function(add_program file source)
    set(target gossip-${file})
    add_executable(${target} "${source}")
    set_target_properties(${target} PROPERTIES OUTPUT_NAME ${file})
    target_compile_options(${target} PRIVATE ${mark_flags})
    set(libraries gossip::gossip ${mark_needs})
    list(FILTER libraries EXCLUDE REGEX "\\.h(pp)?$")

    if(file STREQUAL c-loading)
        set(libraries "")
        add_dependencies(${target} gossip::gossip)
        set(arguments "$<TARGET_FILE:gossip::gossip>")
    elseif(file STREQUAL c-plugins-host)
        add_library(gossip-plugin MODULE c/plugins/plugin.c)
        set_target_properties(${target} PROPERTIES ENABLE_EXPORTS ON)
        set(arguments "$<TARGET_FILE:gossip-plugin>")
    elseif(file STREQUAL c-slow-empty_root)
        set(libraries -static -Wl,--gc-sections "${GOSSIP_LIBRARY_DIR}/libgossip.a" m)
        set(arguments "${PROJECT_BINARY_DIR}/empty")
        file(MAKE_DIRECTORY "${arguments}")
    elseif(file STREQUAL cpp-mixed-main)
        target_sources(${target} PRIVATE cpp/mixed/without_exceptions.cpp)
        set_property(SOURCE cpp/mixed/without_exceptions.cpp PROPERTY COMPILE_OPTIONS -fno-exceptions)
    endif()
    target_link_libraries(${target} PRIVATE ${libraries})
    set(command ${target} ${arguments} PARENT_SCOPE)
endfunction()

# Adds the test of one file, or appends the file to `together`.
function(add_source source)
    read_marks("${source}")
    string(REGEX REPLACE "\\.[a-z]+$" "" name "${source}")
    string(REPLACE "/" "-" file "${name}")
    if(mark_standard)
        set(CMAKE_CXX_STANDARD ${mark_standard})
        list(APPEND mark_not_with old-compiler)
    endif()
    foreach(condition IN LISTS mark_not_with)
        if(condition IN_LIST GOSSIP_TEST_WITH)
            message(STATUS "${name} is not tested with ${condition}")
            return()
        endif()
    endforeach()
    if(mark_needs)
        list(GET mark_needs 0 header)
        find_path(found ${header} NO_CACHE)
    endif()

    if(mark_needs AND NOT found)
        add_skipped(${name} ${header})
    elseif(mark_root AND NOT user EQUAL 0)
        add_skipped(${name} root)
    elseif(mark_error)
        add_test(NAME ${name} COMMAND "${CMAKE_CXX_COMPILER}" -std=c++${CMAKE_CXX_STANDARD} -fsyntax-only ${mark_flags}
            "-I${GOSSIP_HEADER_DIR}" "${PROJECT_SOURCE_DIR}/${source}")
        list(JOIN mark_error " " text)
        set_tests_properties(${name} PROPERTIES PASS_REGULAR_EXPRESSION "error: [^\n]*${text}")
    elseif(name MATCHES "^cpp/[^/]+$" AND NOT (mark_apart OR mark_flags OR mark_needs OR mark_standard))
        add_run(${name} gossip-cpp-together ${name})
        set(together ${together} ${name} PARENT_SCOPE)
    else()
        add_program(${file} "${source}")
        add_run(${name} ${command})
        if(mark_portable AND NOT GOSSIP_TEST_WITH)
            list(APPEND environment GOSSIP_TEST_PORTABLE=set:1)
            add_run(${name}-portable ${command})
        endif()
    endif()
endfunction()

# Compiles these tests as one file, so that the header's templates are instantiated once. Each gets a namespace, and
# the program takes the name of a test.
function(add_together)
    foreach(name IN LISTS ARGN)
        file(READ ${name}.cpp text)
        string(REGEX MATCHALL "\n#include [^\n]+" lines "${text}")
        string(APPEND includes ${lines})
        # Only the real `main` may omit its `return`.
        string(REGEX REPLACE "}\n$" "return 0; }\n" text "${text}")
        string(MAKE_C_IDENTIFIER ${name} space)
        string(APPEND tests "namespace ${space} {\n#line 1 \"${PROJECT_SOURCE_DIR}/${name}.cpp\"\n${text}}\n")
        string(APPEND calls "if (name == \"${name}\") return ${space}::main();\n")
    endforeach()
    file(CONFIGURE OUTPUT together.cpp @ONLY CONTENT "#include <string_view>@includes@\n@tests@
        int main(int, char **argv) {\nconst std::string_view name = argv[1] ? argv[1] : \"\";\n@calls@return 2;\n}\n")
    add_program(cpp-together "${PROJECT_BINARY_DIR}/together.cpp")
endfunction()

file(GLOB sources CONFIGURE_DEPENDS RELATIVE "${PROJECT_SOURCE_DIR}" ${GOSSIP_TEST_SOURCES})
foreach(source IN LISTS sources)
    add_source(${source})
endforeach()
if(together)
    add_together(${together})
endif()

# gossip.hpp alone, included twice, in each dialect. Debian's clang knows C++23 only by its provisional name.
foreach(compiler IN LISTS GOSSIP_TEST_HEADER_COMPILERS)
    find_program(found_${compiler} ${compiler} NO_CACHE)
    if(NOT found_${compiler})
        add_skipped(cpp/header ${compiler})
        continue()
    endif()
    foreach(dialect c++17 c++20 c++2b)
        set(check ${compiler} -std=${dialect} -fsyntax-only ${warnings} -Wshadow -Wundef -Werror "-I${GOSSIP_HEADER_DIR}"
            "${PROJECT_SOURCE_DIR}/cpp/header/twice.cpp")
        add_test(NAME cpp/header/${compiler}/${dialect} COMMAND ${check})
        add_test(NAME cpp/header/${compiler}/${dialect}-plain COMMAND ${check} -fno-exceptions -fno-rtti)
    endforeach()
endforeach()
