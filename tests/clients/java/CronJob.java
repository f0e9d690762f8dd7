package coterie;

/** Runs a node until its input ends. Its optional argument is "development" or a data directory. */
public final class CronJob {
  private CronJob() { }

  public static void main(String[] arguments) throws Exception {
    var node = Coterie.node().set("wait-for-stop", true);
    if (arguments.length > 0 && arguments[0].equals("development")) {
      node.set("development", true);
    } else if (arguments.length > 0) {
      node.set("data", arguments[0]).set("bootstrap", "single").set("bind", "127.0.0.1:0");
    }
    try (var cluster = node.start()) {
      System.out.println("started");
      System.in.readAllBytes();
    } catch (CoterieException e) {
      System.out.println(e.code() + " " + e.getMessage().contains("development"));
    }
  }
}
