"""Settings, events and results."""
