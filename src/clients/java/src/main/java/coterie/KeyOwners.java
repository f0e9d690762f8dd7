package coterie;

import coterie.internal.transport.Request;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;

/** Assigns keys to an application's active instances by rendezvous hashing. It is thread-safe. */
final class KeyOwners {
  private final Mirror mirror;
  private volatile List<String> active = List.of();

  /** Starts watching the instances. This client's own instance must be registered. */
  KeyOwners(Client client) {
    var options = client.options();
    mirror = new Mirror(client, "the list of instances",
        InstanceInfo.watch(client, options.application()), sessions -> {
          active = sessions.stream().filter(one -> one.state().equals("active"))
              .map(InstanceInfo::instance).distinct().toList();
          return sessions.stream().anyMatch(one -> one.instance().equals(options.instance()));
        });
  }

  Optional<String> ownerOf(String key) {
    mirror.awaitLoaded();
    String owner = null;
    byte[] highest = {};
    for (var name : active) {
      var score = Sha256.of(Request.utf8(name + "\0" + key));
      if (Arrays.compareUnsigned(score, highest) > 0) {
        owner = name;
        highest = score;
      }
    }
    return Optional.ofNullable(owner);
  }
}
