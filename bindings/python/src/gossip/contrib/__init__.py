"""Adapters for servers that can't use a `Listener` directly. Each module but `relay` needs the package of its name."""
