package coterie;

/** A change with a guard is done only while that lock is held by that fence. */
public record Guard(String lock, long fence) { }
