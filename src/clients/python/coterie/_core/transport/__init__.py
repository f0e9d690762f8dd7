"""HTTP, connections, batching, failover and retries. This layer knows nothing of sessions."""
