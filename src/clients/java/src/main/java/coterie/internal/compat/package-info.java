/** Recognizes what older nodes lack, and tracks the fallbacks that the client uses for them. */
package coterie.internal.compat;
