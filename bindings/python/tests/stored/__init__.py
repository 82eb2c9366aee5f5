"""Tests that open what releases have stored."""
