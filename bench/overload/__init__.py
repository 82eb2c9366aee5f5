"""Healthy loads and overloads for one topic, in the simulator. bench/overload.md has the results."""
