"""The private implementation of the blocking and the asyncio API.

Its layers import only downwards: `services`, `session`, `transport`, `managed` and `common`.

Every coroutine runs on the client's event loop from its start to its end. Code that an
application's thread also uses never waits, and says that it is thread-safe.
"""
