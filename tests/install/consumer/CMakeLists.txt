# A program that uses libgossip: the installed one, or that of the folder GOSSIP_SOURCE.
cmake_minimum_required(VERSION 3.16)
project(consumer LANGUAGES C CXX)
set(CMAKE_CXX_STANDARD 17)

if(GOSSIP_SOURCE)
    add_subdirectory("${GOSSIP_SOURCE}" gossip)
else()
    find_package(gossip ${GOSSIP_WANTED} REQUIRED)
endif()

foreach(language IN ITEMS c cpp)
    foreach(library IN ITEMS gossip static)
        add_executable(${language}-${library} consumer.${language})
        target_link_libraries(${language}-${library} PRIVATE gossip::${library})
    endforeach()
endforeach()
install(TARGETS c-gossip)
