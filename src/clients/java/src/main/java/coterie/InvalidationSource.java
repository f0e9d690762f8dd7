package coterie;

import coterie.Invalidation.Kind;
import coterie.internal.Json;
import coterie.internal.transport.Request;
import java.util.function.Consumer;

/** A cache is verified while its stream is up and its node has not said otherwise. */
final class InvalidationSource implements Source<Invalidation> {
  private final String cache;
  private boolean begun;
  private boolean verified;

  InvalidationSource(String cache) {
    this.cache = cache;
  }

  @Override
  public Request request() {
    return Request.get("caches", cache).followingMajority(true);
  }

  @Override
  public void onLine(Json line, Consumer<Invalidation> out) {
    switch (line.text("type")) {
      case "reset" -> {
        out.accept(new Invalidation(Kind.RESET, new byte[0]));
        verify(verified || !begun, out);
        begun = true;
      }
      case "invalidated" -> out.accept(line.has("key") || line.has("key_hex")
          ? new Invalidation(Kind.KEY, line.bytes("key"))
          : new Invalidation(Kind.MARK, line.bytes("mark")));
      case "verified" -> {
        verify(line.flag("is"), out);
        begun = true;
      }
      default -> { }
    }
  }

  @Override
  public void onDown(Consumer<Invalidation> out) {
    begun = false;
    verify(false, out);
  }

  private void verify(boolean is, Consumer<Invalidation> out) {
    if (verified != is) {
      verified = is;
      out.accept(new Invalidation(is ? Kind.VERIFIED : Kind.UNVERIFIED, new byte[0]));
    }
  }
}
