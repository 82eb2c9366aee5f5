"""The program's own protocols on a node's port."""
