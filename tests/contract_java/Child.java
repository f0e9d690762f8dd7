package contract;

import static contract.Checks.need;
import static contract.Checks.use;
import static contract.Tools.POOL;
import static contract.Tools.drain;
import static contract.Tools.fails;
import static contract.Tools.nap;
import static contract.Tools.signal;
import static contract.Tools.tryOnce;

import coterie.Coterie;
import java.io.BufferedReader;
import java.io.File;
import java.util.concurrent.TimeUnit;

/** A guest in a JVM of its own, to which a check can send signals. */
record Child(Process process, BufferedReader output) {
  /** Starts the guest with this name in one of the modes of main(), and waits until it is ready. */
  static Child spawn(String mode, String name) throws Exception {
    var builder = new ProcessBuilder(System.getProperty("java.home") + "/bin/java",
        "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", System.getProperty("java.class.path"),
        Child.class.getName(), mode, name, Cluster.endpoint(name));
    var process =
        builder.redirectError(ProcessBuilder.Redirect.appendTo(new File("child.log"))).start();
    use(process::destroyForcibly);
    var child = new Child(process, process.inputReader());
    need(child.line().equals("ready"), "the JVM for '" + mode + "' did not start");
    return child;
  }

  String line() throws Exception {
    return String.valueOf(POOL.submit(output::readLine).get(30, TimeUnit.SECONDS));
  }

  void send(String signal) throws Exception {
    signal(signal, process.toHandle());
  }

  public static void main(String[] arguments) throws Exception {
    var mode = arguments[0];
    var me = Cluster.guest(arguments[1]).set("bind", arguments[2])
        .set("wait-for-stop", mode.equals("container") ? true : null).start();
    switch (mode) {
      case "container" -> POOL.execute(() -> workUnderLock(me));
      case "read" -> {
        System.out.println("ready");
        int count = 0;
        while (count < 1000) {
          count += drain(me, JournalChecks.GUIDE_JOURNAL).size();
        }
        System.out.println(count);
        return;
      }
      case "crash" -> me.journals().processEntries("crash", 9, entries -> {
        System.out.println("ready");
        Runtime.getRuntime().halt(1);
        return null;
      });
      default -> workDuringExit(me);
    }
    Thread.sleep(60_000);
  }

  private static void workUnderLock(Coterie me) {
    var lock = me.lockService().getLockForName("container");
    lock.lock();
    try {
      System.out.println("ready");
      nap(6000);
      System.out.println(lock.isHeldByCurrentThread() ? "finished" : "lost");
    } finally {
      lock.unlock();
    }
  }

  private static void workDuringExit(Coterie me) {
    drain(me, "exit");
    me.instance().passivate();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      nap(1000);
      System.out.println(drain(me, "exit").size());
      System.out.println(fails(() -> tryOnce(me, "exit")).isEmpty());
      me.close();
    }));
    System.out.println("ready");
  }
}
