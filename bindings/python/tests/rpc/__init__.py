"""Requests: `request` and `serve`."""
