/** Sockets, HTTP, JSON and retries. The bundle does not export this, and any version changes it. */
package coterie.internal;
