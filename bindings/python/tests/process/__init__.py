"""Tests of a node in its process: signals, forks, exits and crashes."""
