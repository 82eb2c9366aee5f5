"""What tests and benchmarks with real processes share. It uses only the standard library, so scripts need no venv.

process      `Process`, a program that runs beside the test, and `Drained` for one that prints much
pausing      `freeze`, and `assert_quiet` for the logs of a busy machine
commands     `run`, for a program that ends by itself
waiting      `eventually`
compiling    `compile_c`, and the flags for the library
network      `Network`, whose hosts are network namespaces
namespaces   keeps processes, addresses and files from the rest of the machine
sandbox      the surroundings of one trial, which tests/conftest.py makes a fixture
paths        the checkout and its build
"""
