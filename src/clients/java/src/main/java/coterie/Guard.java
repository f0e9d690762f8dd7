package coterie;

/**
 * A condition that makes a write fail if you no longer hold a lock. {@code lock} is the lock's
 * name, and {@code fence} is the fencing token with which it must still be held.
 */
public record Guard(String lock, long fence) { }
