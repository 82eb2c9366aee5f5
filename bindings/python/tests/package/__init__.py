"""Tests of the package as a whole: its names, types, layers and manual."""
