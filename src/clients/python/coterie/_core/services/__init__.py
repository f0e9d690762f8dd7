"""Keys, locks, queues, journals, jobs and caches, on top of the transport and the session."""
