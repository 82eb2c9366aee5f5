"""Tests of the application's own protocols on the gossip port."""
