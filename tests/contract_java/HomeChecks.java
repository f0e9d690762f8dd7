package contract;

import static contract.Checks.also;
import static contract.Checks.check;
import static contract.Checks.limitation;
import static contract.Checks.need;
import static contract.Checks.use;
import static contract.Cluster.ROOT;
import static contract.Cluster.SHARED_HOME;
import static contract.Cluster.a;
import static contract.Cluster.endpoint;
import static contract.Cluster.host;
import static contract.Cluster.neighbour;
import static contract.Tools.beside;
import static contract.Tools.together;
import static contract.Tools.tryOnce;

import coterie.AtomicFiles;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** The checks of the local and the shared directory. */
final class HomeChecks {
  private HomeChecks() { }

  static void run() {
    check("instances have local and shared directories", HomeChecks::homes);
    check("a data directory has one node", HomeChecks::exclusiveHome);
    check("a shared file is never read torn", HomeChecks::atomicFiles);
  }

  // This follows Jira's getHome and getLocalHome.
  private static void homes() throws Exception {
    for (var folder : List.of("data", "caches", "export", "import", "plugins")) {
      var path = host(0).sharedDirectory(folder);
      need(Files.isDirectory(path) && path.equals(host(1).sharedDirectory(folder))
          && path.equals(host(2).sharedDirectory(folder)), folder);
    }
    need(host(0).dataDirectory("logs").isAbsolute() && host(0).sharedDirectory("").isAbsolute(),
        "relative");
    for (var folder : List.of("logs", "tmp", "caches")) {
      var paths = IntStream.range(0, 3).mapToObj(i -> host(i).dataDirectory(folder)).toList();
      also(Set.copyOf(paths).size() == 3 && paths.stream().allMatch(Files::isDirectory),
          "instances have the local directories " + paths);
    }
    Files.move(SHARED_HOME, ROOT.resolve("gone"));
    use(() -> Files.move(ROOT.resolve("gone"), SHARED_HOME));
    need(tryOnce(a(), "homeless") && a().journal("homeless").append("", "") > 0,
        "services need the shared home");
  }

  private static void exclusiveHome() throws Exception {
    var second = new ProcessBuilder(System.getenv("COTERIE_BIN"), "run", "--name", "n0", "--data",
        host(0).dataDirectory("").toString(), "--bind", endpoint("second"), "--seeds",
        endpoint("n0")).redirectErrorStream(true).start();
    use(second::destroyForcibly);
    need(second.waitFor(20, TimeUnit.SECONDS) && second.exitValue() != 0,
        "a second node starts in the same directory");
    var output = second.inputReader().lines().collect(Collectors.joining(" "));
    need(output.contains("in use"), "the second node fails for another reason: " + output);
    limitation(!neighbour().dataDirectory("caches").equals(a().dataDirectory("caches")),
        "a second start() with the same data shares the node and its directory, because the"
            + " processes of one machine are one instance");
  }

  private static void atomicFiles() throws Exception {
    var written = host(0).sharedDirectory("export").resolve("logo");
    var read = host(1).sharedDirectory("export").resolve("logo");
    var versions = IntStream.range(0, 2)
        .mapToObj(i -> ("" + i).repeat(100_000 + i).getBytes(StandardCharsets.UTF_8)).toList();
    AtomicFiles.atomicWrite(written, versions.get(0));
    var writers = beside(() -> together(2, writer -> {
      for (int i = 0; i < 50; i++) {
        AtomicFiles.atomicWrite(written, versions.get(writer));
      }
    }));
    do {
      var content = AtomicFiles.atomicRead(read);
      need(versions.stream().anyMatch(one -> Arrays.equals(one, content)), "a torn file was read");
    } while (!writers.isDone());
    writers.get();
    need(List.of(read.getParent().toFile().list()).equals(List.of("logo")), "files are left");
  }
}
