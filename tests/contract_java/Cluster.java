package contract;

import static contract.Rows.need;
import static contract.Rows.use;
import static contract.Tools.fails;
import static contract.Tools.http;
import static contract.Tools.signal;
import static contract.Tools.together;
import static contract.Tools.until;

import coterie.Admin;
import coterie.Coterie;
import coterie.JobConfig;
import coterie.NodeBuilder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Three applications that form a cluster from their managed nodes, n0 to n2. Each host(i) is the
 * client from start(), with default options. The instances a(), b() and c() connect over TCP with
 * different first nodes, so that they outlive a node.
 */
final class Cluster {
  static final Path ROOT = Path.of("").toAbsolutePath();
  static final Path SHARED_HOME = ROOT.resolve("common");
  static final List<Coterie> ALL = new ArrayList<>();
  private static final Path MANIFEST = SHARED_HOME.resolve("plugins/search.toml");
  private static final Coterie[] HOSTS = new Coterie[3];
  /** The command through which each application keeps its node running. */
  private static final ProcessHandle[] SUPERVISORS = new ProcessHandle[3];
  private static String token;

  private Cluster() { }

  static void form() throws Exception {
    Files.createDirectories(MANIFEST.getParent());
    writeManifest("2.1");
    for (int i = 0; i < 3; i++) {
      start(i);
    }
    awaitReady();
    token = host(0).admin()
        .createToken(new Admin.Token("shop", "operate", List.of(), Optional.empty()));
    for (int i = 0; i < 3; i++) {
      ALL.add(named("abc".substring(i, i + 1), i).connect());
      ALL.get(i).instance().register();
    }
  }

  static void stop() throws Exception {
    ALL.forEach(Coterie::close);
    together(3, i -> host(i).close());
  }

  static Coterie a() {
    return ALL.get(0);
  }

  static Coterie b() {
    return ALL.get(1);
  }

  static Coterie c() {
    return ALL.get(2);
  }

  static Coterie host(int index) {
    return HOSTS[index];
  }

  /** Returns the options of an instance that starts at this node and fails over to the others. */
  static Coterie.Builder named(String instance, int first) {
    return Coterie.builder().addresses(address(first), address(first + 1), address(first + 2))
        .token(token).application("shop").instance(instance);
  }

  static Map<String, String> environment() {
    return Map.of("COTERIE_API", address(0) + "," + address(1), "COTERIE_TOKEN", token);
  }

  static String address(int node) {
    return "http://" + endpoint(3 + node % 3);
  }

  static String metrics(int node) throws IOException {
    return http("http://" + endpoint(6 + node) + "/metrics");
  }

  /** Returns one of the reserved addresses. Those from 9 to 11 are for additional nodes. */
  static String endpoint(int index) {
    return "127.0.0.1:" + System.getenv("PORTS").split(",")[index];
  }

  /** Returns the settings of a node that stops with its application. */
  static NodeBuilder managed(String name, int port) {
    return Coterie.node().set("name", name).set("data", ROOT.resolve(name))
        .set("bind", endpoint(port)).set("no-busy-wait", true).set("wait-for-stop", true);
  }

  static NodeBuilder member(String name, int port) {
    return managed(name, port).set("seeds", List.of(endpoint(0), endpoint(1), endpoint(2)))
        .set("shared-home", SHARED_HOME);
  }

  static void writeManifest(String version) throws IOException {
    Files.writeString(MANIFEST,
        "name = \"search\"\nversion = \"" + version + "\"\ncluster_compatible = true\n");
  }

  static void start(int index) {
    var before = ProcessHandle.current().children().toList();
    HOSTS[index] = member("n" + index, index).set("api", endpoint(3 + index))
        .set("http", endpoint(6 + index)).start();
    SUPERVISORS[index] = ProcessHandle.current().children()
        .filter(child -> !before.contains(child)).findAny().orElseThrow();
  }

  /** Kills a node. Its supervisor is paused, so that the node stays down until revive(). */
  static void crash(int index) throws Exception {
    var node = process(index);
    signal("STOP", SUPERVISORS[index]);
    signal("KILL", node);
    need(until(10_000, () -> !isReady(index)), "n" + index + " has survived SIGKILL");
  }

  /** Lets the application restart its crashed node. */
  static void revive(int index) throws Exception {
    signal("CONT", SUPERVISORS[index]);
  }

  /** Pauses the nodes until the result is closed. */
  static AutoCloseable freeze(int... indexes) throws Exception {
    var nodes = Arrays.stream(indexes).mapToObj(Cluster::process).toList();
    for (var node : nodes) {
      signal("STOP", node);
    }
    return () -> {
      for (var node : nodes) {
        signal("CONT", node);
      }
      awaitReady();
    };
  }

  static void awaitReady() throws Exception {
    need(until(40_000, () -> IntStream.range(0, 3).allMatch(Cluster::isReady)),
        "a node is not ready");
  }

  /** Schedules a job until the end of the check. */
  static void schedule(String id, JobConfig config) {
    a().scheduler().scheduleJob(id, config);
    use(() -> a().scheduler().unscheduleJob(id));
  }

  static List<String> outcomes(String job) {
    return c().scheduler().history(job, 100).stream().map(run -> run.outcome().orElse("running"))
        .toList();
  }

  private static boolean isReady(int index) {
    return fails(() -> http("http://" + endpoint(6 + index) + "/health/ready")).isEmpty();
  }

  private static ProcessHandle process(int index) {
    // The node's child, which watches its runners, has the same command line.
    var all = nodes(ROOT.resolve("n" + index).toString()).toList();
    return all.stream().filter(one -> one.parent().filter(all::contains).isEmpty()).findAny()
        .orElseThrow();
  }

  /** Returns the managed nodes whose data directories start with this path. */
  static Stream<ProcessHandle> nodes(String path) {
    return ProcessHandle.allProcesses()
        .filter(one -> one.info().commandLine().orElse("").contains("--managed-node=" + path));
  }
}
