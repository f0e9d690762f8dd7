"""A shop that uses coterie for sessions, a cache, background mail, a nightly job and a lock."""
