"""Client sessions: leases, exactly-once writes and the lifecycle of the instance."""
