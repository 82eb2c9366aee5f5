"""The blocking API of a pool, and what it shares with asyncio and the simulator."""
