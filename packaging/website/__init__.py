"""Builds the site: the manual, the examples, and the references for C, C++, Python, Rust and the command."""
