"""Tests of nodes and pools, one file for each feature."""
