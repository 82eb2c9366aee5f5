"""Tests of the agent's HTTP server and its page."""
