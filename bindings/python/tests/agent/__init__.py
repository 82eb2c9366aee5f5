"""Tests of the agent and of the command `gossip`."""
