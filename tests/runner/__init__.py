"""The parts of tests/run.py. They need only the standard library, because they run before any package is installed."""
