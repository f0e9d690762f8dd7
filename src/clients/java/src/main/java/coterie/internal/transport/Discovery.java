package coterie.internal.transport;

import coterie.internal.Problem;
import coterie.internal.Product;
import coterie.internal.Promise;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/** Finds the nodes of this machine by their links, in the places where the command looks. */
public final class Discovery {
  private static final Duration PATIENCE = Duration.ofSeconds(5);

  private final Map<String, String> environment;
  private final Path root;
  private final Path packaged;
  private final int user;

  /** The root is where run and tmp are. */
  public Discovery(Map<String, String> environment, Path root) throws Problem {
    this.environment = environment;
    this.root = root;
    this.packaged = root.resolve("run/coterie");
    this.user = effectiveUser();
  }

  /** The nodes that answer, in the order of their names. They have to be of one cluster. */
  public List<Address> find(Transport transport) throws Problem {
    var directories = directories();
    var asked = new LinkedHashMap<Address, Promise<Response>>();
    for (var socket : sockets(directories)) {
      var address = Address.of(socket);
      asked.put(address, transport.send(Request.get("status").at(address).once().within(PATIENCE)));
    }
    var live = new ArrayList<Address>();
    var names = new TreeSet<String>();
    var ids = new TreeSet<String>();
    var shown = new ArrayList<String>();
    asked.forEach((address, answer) -> {
      var response = answer.joinOr(null);
      if (response != null) {
        var status = response.json();
        live.add(address);
        names.add(status.text("cluster"));
        status.optionalText("cluster_id").ifPresent(ids::add);
        shown.add(status.text("node") + " of " + status.text("cluster") + " at " + address);
      }
    });
    if (live.isEmpty()) {
      throw new Problem("no_node", "no node of this user responds; searched " + directories
          + ": start one with `coterie dev`, or set COTERIE_API");
    }
    if (names.size() > 1 || ids.size() > 1) {
      throw new Problem("several_clusters", "nodes of several clusters run on this machine ("
          + String.join(", ", shown) + "): set COTERIE_API to the nodes of one cluster");
    }
    return live;
  }

  private Set<Path> directories() {
    var all = new LinkedHashSet<Path>();
    var session = environment.getOrDefault("XDG_RUNTIME_DIR", "");
    if (session.startsWith("/")) {
      all.add(Path.of(session, Product.NAME));
    }
    var service = environment.getOrDefault("RUNTIME_DIRECTORY", "").split(":", -1)[0];
    if (service.startsWith("/")) {
      all.add(Path.of(service, service.endsWith("/" + Product.NAME) ? "" : Product.NAME));
    }
    all.add(root.resolve("run/user/" + user + "/" + Product.NAME));
    all.add(root.resolve("tmp/coterie-" + user));
    all.add(packaged);
    for (var one : children(root.resolve("run"), ".*")) {
      if ((attribute(one, "mode") & 02) == 0 && Files.isDirectory(one.resolve(Product.NAME))) {
        all.add(one.resolve(Product.NAME));
      }
    }
    return all;
  }

  // A link's target stays the same when its node starts again.
  private Set<Path> sockets(Set<Path> directories) {
    var all = new LinkedHashSet<Path>();
    for (var directory : directories) {
      if (isTrusted(directory)) {
        for (var link : children(directory, "[^.].*-\\d+\\.api")) {
          try {
            all.add(link.toRealPath());
          } catch (IOException e) {
            continue;
          }
        }
      }
    }
    return all;
  }

  /** Returns whether only this user, or for root the packaged node, can have put a link there. */
  private boolean isTrusted(Path directory) {
    int mode = attribute(directory, "mode", LinkOption.NOFOLLOW_LINKS);
    boolean isOurs = attribute(directory, "uid") == user && (mode & 077) == 0;
    return Files.isDirectory(directory, LinkOption.NOFOLLOW_LINKS)
        && (isOurs || user == 0 && directory.equals(packaged) && (mode & 022) == 0);
  }

  /** All bits are set when it can't be read. */
  private static int attribute(Path path, String name, LinkOption... options) {
    try {
      return (Integer) Files.getAttribute(path, "unix:" + name, options);
    } catch (IOException | UnsupportedOperationException e) {
      return -1;
    }
  }

  private static List<Path> children(Path directory, String pattern) {
    try (var all = Files.list(directory)) {
      return all.filter(one -> one.getFileName().toString().matches(pattern)).sorted().toList();
    } catch (IOException | UncheckedIOException e) {
      return List.of();
    }
  }

  private static int effectiveUser() throws Problem {
    try {
      var status = Path.of("/proc/self/status");
      for (var line : Files.readAllLines(status, StandardCharsets.ISO_8859_1)) {
        if (line.startsWith("Uid:")) {
          return Integer.parseUnsignedInt(line.split("\\s+")[2]);
        }
      }
      throw new IOException("/proc/self/status contains no Uid line");
    } catch (IOException e) {
      throw new Problem("no_node", "node discovery requires Linux: set COTERIE_API", e);
    }
  }
}
