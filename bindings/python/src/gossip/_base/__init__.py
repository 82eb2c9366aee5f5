"""Waits, records and other helpers that know nothing of pools."""
