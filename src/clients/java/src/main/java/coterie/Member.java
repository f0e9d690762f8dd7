package coterie;

import coterie.internal.Json;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;

/**
 * A node that is a member of the cluster. {@code address} is its address for node-to-node traffic,
 * not the HTTP API address that clients use.
 */
public record Member(String name, String id, String address, String state, String role,
    boolean leader, boolean passive, String version, Map<String, String> tags) {
  /** The state of a member, as seen by the node that reports it. */
  public enum State {
    /** The state is one that only a later version knows. */
    UNKNOWN,
    /** The member responds. */
    ALIVE,
    /** The member has missed probes. It becomes alive again or unreachable. */
    SUSPECT,
    /** The member has announced a graceful shutdown. It remains a member. */
    STOPPING,
    /** The member has crashed, has stopped or is partitioned from the reporting node. */
    UNREACHABLE,
    /** The cluster has agreed, through the replicated log, that the member is down. */
    FAILED,
    /** The member has left the cluster or was removed from it. */
    LEFT
  }

  /** The role of a member in consensus. */
  public enum Role {
    /** The reporting node has no replicated log. */
    NONE,
    /** The member votes, and can become the leader. */
    VOTER,
    /** The member is kept ready to replace a voter. */
    STANDBY,
    /** The member only receives the replicated log. */
    OBSERVER
  }

  /**
   * A faulty link to the live member {@code to}. {@code tcp} and {@code udp} say whether that
   * protocol works, {@code oneWay} means that the opposite direction works, and {@code text}
   * describes the fault for people.
   */
  public record BrokenLink(String to, boolean tcp, boolean udp, boolean oneWay, String text) { }

  /**
   * Returns the number of committed log entries that the member lacks. It is unknown in the changes
   * of a watch.
   */
  public OptionalLong lag() {
    var fields = Extensions.of(this);
    return fields.has("lag") ? OptionalLong.of(fields.number("lag")) : OptionalLong.empty();
  }

  /** Returns the faulty links from this member. It is empty in the same cases as {@link #lag}. */
  public List<BrokenLink> brokenLinks() {
    return Extensions.of(this).objects("broken_links", link -> new BrokenLink(link.text("to"),
        link.flag("tcp"), link.flag("udp"), link.flag("one_way"), link.text("text")));
  }

  /**
   * Returns the codes of the health conditions that name this member, except for notices. The list
   * is empty in the changes of a watch.
   */
  public List<String> conditions() {
    return Extensions.of(this).texts("conditions");
  }

  /** Returns {@code state} as an enum constant. */
  public State typedState() {
    return constant(State.values(), state, State.UNKNOWN);
  }

  /** Returns {@code role} as an enum constant. */
  public Role typedRole() {
    return constant(Role.values(), role, Role.NONE);
  }

  static Member of(Json j) {
    var member = new Member(j.text("name"), j.text("id"), j.text("address"), j.text("state"),
        j.text("role"), j.flag("leader"), j.flag("passive"), j.text("version"),
        j.object("tags").asTexts());
    return Extensions.attach(member, j, "lag", "broken_links", "conditions");
  }

  static <E extends Enum<E>> E constant(E[] all, String name, E otherwise) {
    return Arrays.stream(all).filter(one -> one.name().equalsIgnoreCase(name)).findAny()
        .orElse(otherwise);
  }
}
