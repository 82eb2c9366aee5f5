"""Tests of the journals of workers, with real processes."""
