package coterie;

/** The condition of a fenced write: the lock must still be held with this fencing token. */
public record Guard(String lock, long fence) { }
