"""Adapters for servers that can't use a `Listener` directly, and for tracing.

Each module but `relay` needs the package of its name.
"""
