"""`connect`, and the node that it opens."""
