"""The interface for threads: it runs that of asyncio on one thread of its own."""
