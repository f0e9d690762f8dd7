package contract;

import static contract.Checks.use;
import static contract.Tools.fails;
import static contract.Tools.failsToRun;
import static contract.Tools.http;
import static contract.Tools.signal;
import static contract.Tools.together;
import static support.Waiting.eventually;

import coterie.Coterie;
import coterie.JobConfig;
import coterie.Member;
import coterie.NodeBuilder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;

/**
 * Three applications, a() to c(), that form a cluster from their managed nodes, n0 to n2. A check
 * that needs another instance starts a guest, which is an application with a non-voting node.
 *
 * <p>Every client comes from start(), with default options. There are two exceptions: a call that
 * has to time out uses impatient(), and a start without a quorum needs startInBackground.
 */
final class Cluster {
  static final Path ROOT = Path.of("").toAbsolutePath();
  static final Path SHARED_HOME = ROOT.resolve("common");
  /** An element is replaced when its application restarts. */
  static final List<Coterie> ALL = new CopyOnWriteArrayList<>(new Coterie[3]);
  private static final Path MANIFEST = SHARED_HOME.resolve("plugins/search.toml");
  /** The command through which each application keeps its node running. */
  private static final ProcessHandle[] SUPERVISORS = new ProcessHandle[3];
  private static final Map<String, String> ENDPOINTS = new HashMap<>();
  /** A child JVM gets the same addresses, because they are assigned first. */
  private static final List<String> SEEDS = List.of(endpoint("n0"), endpoint("n1"), endpoint("n2"));

  private Cluster() { }

  static void form() throws Exception {
    Files.createDirectories(MANIFEST.getParent());
    writeManifest("2.1");
    for (int i = 0; i < 3; i++) {
      start(i);
    }
    awaitReady();
    ALL.forEach(one -> one.instance().register());
  }

  static void stop() throws Exception {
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
    return ALL.get(index);
  }

  static String metrics(int node) throws IOException {
    return http("http://" + endpoint("http " + node) + "/metrics");
  }

  /** Returns the reserved address for this purpose. */
  static synchronized String endpoint(String purpose) {
    return ENDPOINTS.computeIfAbsent(purpose,
        any -> "127.0.0.1:" + System.getenv("PORTS").split(",")[ENDPOINTS.size()]);
  }

  /** Returns the settings of a node that stops with its application, as in a container. */
  static NodeBuilder managed(String name) {
    return Coterie.node().set("name", name).set("data", ROOT.resolve(name))
        .set("bind", endpoint(name)).set("no-busy-wait", true).set("wait-for-stop", true);
  }

  static NodeBuilder voter(int index) {
    return member("n" + index).set("http", endpoint("http " + index));
  }

  static NodeBuilder guest(String name) {
    return member(name).set("non-voter", true);
  }

  private static NodeBuilder member(String name) {
    return managed(name).set("seeds", SEEDS).set("shared-home", SHARED_HOME);
  }

  /** Starts or restarts a guest, which runs until the end of the check. */
  static Coterie join(String name) {
    var joined = use(guest(name).start());
    joined.instance().register();
    return joined;
  }

  /** Starts a second client on a()'s machine, which runs until the end of the check. */
  static Coterie neighbour() {
    return use(voter(0).start());
  }

  /** Starts a neighbour whose calls time out after 3 s instead of 30 s. */
  static Coterie impatient() {
    return use(voter(0).client(Coterie.builder().timeout(Duration.ofSeconds(3))).start());
  }

  /** Removes the nodes of all guests, whose applications must have ended. */
  static void removeGuests() throws Exception {
    var guests = a().members().stream().map(Member::name).filter(name -> !name.matches("n[012]"))
        .toList();
    for (var name : guests) {
      eventually(() -> failsToRun(() -> a().admin().removeMember(name)),
          List.of("", "not_found")::contains);
    }
  }

  static void writeManifest(String version) throws IOException {
    Files.writeString(MANIFEST,
        "name = \"search\"\nversion = \"" + version + "\"\ncluster_compatible = true\n");
  }

  static void start(int index) {
    var before = ProcessHandle.current().children().toList();
    ALL.set(index, voter(index).start());
    SUPERVISORS[index] = ProcessHandle.current().children()
        .filter(child -> !before.contains(child)).findAny().orElseThrow();
  }

  /** Kills a node. Its supervisor is paused, so that the node stays down until revive(). */
  static void crash(int index) throws Exception {
    var node = process(index);
    signal("STOP", SUPERVISORS[index]);
    signal("KILL", node);
    eventually(() -> !isReady(index));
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
    eventually(() -> Stream.of(0, 1, 2).filter(i -> !isReady(i)).toList(), List::isEmpty);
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
    return fails(() -> http("http://" + endpoint("http " + index) + "/health/ready")).isEmpty();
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
