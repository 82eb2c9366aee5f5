# ctest reads this file in a build without tests.
message("To get tests, configure with -DGOSSIP_TESTS=ON and build again.")
