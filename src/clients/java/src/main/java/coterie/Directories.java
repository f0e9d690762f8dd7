package coterie;

import coterie.internal.Json;
import coterie.internal.Product;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** Resolves and creates folders in the first node's data directory and shared directory. */
final class Directories {
  private static final List<String> DATA = List.of("logs", "tmp", "caches");
  private static final List<String> SHARED =
      List.of("data", "caches", "export", "import", "plugins");

  private final Transport transport;
  private final Calls calls;
  /** The node's response, once it has been received. */
  private volatile Json roots;
  Directories(Client client) {
    transport = client.transport();
    calls = client.calls();
  }

  Path data(String folder) {
    check(folder, DATA);
    return create(root("data").filter(Files::isDirectory).orElseThrow(() -> Errors.of(
        "unavailable", "the first node has no data directory on this machine")), folder);
  }

  Path shared(String folder) {
    check(folder, SHARED);
    var root = root("shared").orElseThrow(() -> Errors.of("no_shared_home",
        "the first node has no shared directory: start it with --shared-home"));
    if (!Files.exists(root.resolve("." + Product.NAME + "-home"))) {
      throw Errors.of("unavailable", "the shared directory " + root + " is not mounted");
    }
    return create(root, folder);
  }

  private Optional<Path> root(String field) {
    if (roots == null) {
      roots = calls.json(Request.get("directories").at(transport.nodes().get(0)));
    }
    return roots.optionalText(field).map(Path::of);
  }

  private static void check(String folder, List<String> known) {
    if (!folder.isEmpty() && !known.contains(folder)) {
      throw new IllegalArgumentException("unknown folder " + folder + ": use one of " + known);
    }
  }

  private static Path create(Path root, String folder) {
    var path = root.resolve(folder);
    try {
      return folder.isEmpty() ? root : Files.createDirectory(path);
    } catch (IOException e) {
      if (Files.isDirectory(path)) {
        return path;
      }
      throw new CoterieException("unavailable", "cannot create " + path + ": " + e, e);
    }
  }
}
