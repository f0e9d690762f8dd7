package coterie;

import coterie.MemberEvent.Kind;
import coterie.internal.Json;
import coterie.internal.transport.Request;
import java.util.List;
import java.util.function.Consumer;

/** Reads a membership watch. Each connection starts with a snapshot, so it needs no position. */
final class MemberSource implements Source<MemberEvent> {
  @Override
  public Request request() {
    return Request.get("members").option("watch", true).followingState();
  }

  @Override
  public void onLine(Json line, Consumer<MemberEvent> out) {
    switch (line.text("type")) {
      case "members" ->
          out.accept(new MemberEvent(Kind.SNAPSHOT, line.objects("items", Member::of)));
      case "member" -> {
        var kind = Member.constant(Kind.values(), line.text("change"), Kind.UPDATED);
        out.accept(new MemberEvent(kind, List.of(Member.of(line.object("member")))));
      }
      default -> { }
    }
  }
}
