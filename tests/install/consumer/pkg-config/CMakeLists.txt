# Links each pkg-config module in each of the ways that pkg_check_modules offers.
cmake_minimum_required(VERSION 3.16)
project(consumer LANGUAGES C)
find_package(PkgConfig REQUIRED)

foreach(module IN ITEMS gossip gossip-static)
    pkg_check_modules(${module} REQUIRED IMPORTED_TARGET ${module})
    add_executable(target-${module} ../consumer.c)
    target_link_libraries(target-${module} PRIVATE PkgConfig::${module})

    foreach(way IN ITEMS paths names flags)
        add_executable(${way}-${module} ../consumer.c)
        target_compile_options(${way}-${module} PRIVATE ${${module}_CFLAGS})
    endforeach()
    target_link_libraries(paths-${module} PRIVATE ${${module}_LINK_LIBRARIES})
    target_link_directories(names-${module} PRIVATE ${${module}_LIBRARY_DIRS})
    target_link_libraries(names-${module} PRIVATE ${${module}_LIBRARIES})
    target_link_libraries(flags-${module} PRIVATE ${${module}_LDFLAGS})
endforeach()
