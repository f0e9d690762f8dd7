/** The session protocol: sessions, numbered writes and cache leases. */
package coterie.internal.session;
