package coterie;

import java.util.List;

/**
 * An event of a membership watch. In a snapshot, {@code members} has all members that have not
 * left, sorted by name. In any other event, it has the one member that changed.
 */
public record MemberEvent(Kind kind, List<Member> members) {
  /** The type of a membership event. */
  public enum Kind {
    /** The members replace everything that earlier events have reported. */
    SNAPSHOT,
    /** The member is new to the reporting node. Check its state, because it may already be down. */
    JOINED,
    /** The member has left or was removed. It is not in later snapshots. */
    LEFT,
    /** The member has become unreachable or failed. */
    FAILED,
    /** The member is no longer unreachable or failed. */
    RECOVERED,
    /** The member has different tags. */
    TAGS_CHANGED,
    /** Something else about the member has changed, such as its role or its state. */
    UPDATED,
    /** The member has become the Raft leader. */
    LEADER_ELECTED,
    /** The member is no longer the Raft leader. */
    LEADER_LOST
  }

  /**
   * Returns the member as it is after the change.
   *
   * @throws IllegalStateException if this event is a snapshot
   */
  public Member member() {
    if (kind == Kind.SNAPSHOT) {
      throw new IllegalStateException("a snapshot is not about a single member: call members()");
    }
    return members.get(0);
  }
}
