"""`gossip.connect`."""
