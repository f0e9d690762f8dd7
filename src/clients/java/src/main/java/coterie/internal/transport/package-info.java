/** HTTP, connections, batching, failover and retries. */
package coterie.internal.transport;
