"""What tests and benchmarks with real processes share. Only `skipping` needs pytest, so scripts need no venv.

process      `Process`, a program that runs beside the test, and `Drained` for one that prints much
evaluator    `Evaluator`, a Python program that a test controls line by line
pausing      `freeze`, and `assert_quiet` for the logs of a busy machine
commands     `run`, for a program that ends by itself
waiting      `eventually`
compiling    `compile_c`, and the flags for the library
network      `Network`, whose hosts are network namespaces
namespaces   keeps processes, addresses and files from the rest of the machine
sandbox      the surroundings of one trial, which tests/conftest.py makes a fixture
skipping     `need` and `skip`, for a machine that lacks a tool
paths        the checkout and its build
ok.h         `OK`, which ends a program in C if a call of the library fails
"""
