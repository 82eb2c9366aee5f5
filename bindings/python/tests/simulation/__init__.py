"""Tests of `gossip.testing`."""
