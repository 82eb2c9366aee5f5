"""Tests of `gossip.aio`."""
