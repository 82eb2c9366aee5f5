"""The runner counts tests correctly."""

from runner.counts import Count, count


def test_a_rust_test_that_lacks_two_tools_is_one_skip_and_no_pass() -> None:
    output = "running 4 tests\nSKIPPED a::b: needs cc\nSKIPPED a::b: needs nm\nSKIPPED a::c: needs cc\n"
    assert count(output + "test result: ok. 3 passed; 0 failed; 1 ignored\n", 0) == Count(1, 0, 2)


def test_the_summary_of_a_child_is_not_counted() -> None:
    child = "failures:\n a\ntest result: FAILED. 0 passed; 1 failed\n"
    output = f"running 5 tests\nfailures:\n{child}failures:\n a\n b\ntest result: FAILED. 3 passed; 2 failed\n"
    assert count(output, 101) == Count(3, 2, 0)


def test_a_crash_is_a_failure_and_the_tests_after_it_have_not_passed() -> None:
    assert count("running 9 tests\ntest a ... ok\n", -11) == Count(1, 1, 0)


def test_pytest() -> None:
    output = "7 passed\n2 failed, 30 passed, 4 skipped, 9 deselected, 5 deferred, 1 error in 3.1s\n"
    assert count(output, 1) == Count(30, 3, 4)


def test_ctest() -> None:
    assert count("80% tests passed, 2 tests failed out of 10\n\nTotal\n", 8) == Count(8, 2, 0)
    assert count("100% tests passed out of 10\n\nTotal\n", 0) == Count(10, 0, 0)


def test_a_test_that_ctest_skips_has_not_passed() -> None:
    output = "1/3 Test #2: loops/asio: needs asio.hpp ...***Skipped   0.00 sec\n\n100% tests passed out of 3\n\n"
    output += "The following tests did not run:\n\t  2 - loops/asio: needs asio.hpp (Skipped)\n"
    assert count(output, 0) == Count(2, 0, 1)


def test_a_script_is_one_test() -> None:
    assert count("", 0) == Count(1, 0, 0)
    assert count("", 2) == Count(0, 1, 0)
    assert count("SKIPPED: no cmake\n", 0) == Count(0, 0, 1)
