package coterie;

import coterie.internal.Json;
import java.lang.ref.Reference;
import java.lang.ref.ReferenceQueue;
import java.lang.ref.WeakReference;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Keeps the fields that nodes report beyond the components of a public record. A new component
 * would change the record's constructor and equality, and break the record patterns of existing
 * programs. The fields belong to one object, and are freed with it. This class is thread-safe.
 */
final class Extensions {
  private static final Map<Key, Json> FIELDS = new ConcurrentHashMap<>();
  private static final ReferenceQueue<Record> COLLECTED = new ReferenceQueue<>();
  private static final Json NONE = Json.of(Map.of());

  /** A weak reference that is compared by the identity of its record. */
  private static final class Key extends WeakReference<Record> {
    private final int hash;

    Key(Record owner, ReferenceQueue<Record> queue) {
      super(owner, queue);
      hash = System.identityHashCode(owner);
    }

    @Override
    public boolean equals(Object other) {
      var owner = get();
      return this == other || owner != null && other instanceof Key key && key.refersTo(owner);
    }

    @Override
    public int hashCode() {
      return hash;
    }
  }

  private Extensions() { }

  /** Attaches those of the named fields that the response has, and returns the record. */
  static <R extends Record> R attach(R owner, Json response, String... names) {
    for (var key = COLLECTED.poll(); key != null; key = COLLECTED.poll()) {
      FIELDS.remove(key);
    }
    var fields = new HashMap<String, Object>();
    for (var name : names) {
      if (response.has(name)) {
        fields.put(name, response.asMap().get(name));
      }
    }
    if (!fields.isEmpty()) {
      FIELDS.put(new Key(owner, COLLECTED), Json.of(fields));
    }
    return owner;
  }

  /** Returns the record's additional fields. One that the application constructed has none. */
  static Json of(Record owner) {
    try {
      return FIELDS.getOrDefault(new Key(owner, null), NONE);
    } finally {
      Reference.reachabilityFence(owner);
    }
  }

  static <R extends Record> R withInstance(R owner, Json response) {
    return attach(owner, response, "instance");
  }

  static Optional<String> instanceOf(Record owner) {
    return of(owner).optionalText("instance");
  }
}
