package contract;

import static contract.Tools.failsToRun;
import static contract.Tools.now;

import java.util.ArrayDeque;
import java.util.Collections;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Runs checks, and records the verdicts of their rows. */
final class Rows {
  private static final String GROUP_SIZES = "T13 N10 H5 P4 S21 C11 L10 M8 J25 Q6 K4 E1";
  private static final Map<String, String> VERDICTS =
      Collections.synchronizedMap(new LinkedHashMap<>());
  /** Each thread runs one check at a time. */
  private static final ThreadLocal<Deque<AutoCloseable>> OPENED =
      ThreadLocal.withInitial(ArrayDeque::new);

  interface Check {
    void run() throws Exception;
  }

  private Rows() { }

  /** Chooses the rows to check. An empty list selects all of them. */
  static void select(List<String> rows) {
    for (var group : GROUP_SIZES.split(" ")) {
      for (int i = 1; i <= Integer.parseInt(group.substring(1)); i++) {
        VERDICTS.put("" + group.charAt(0) + i, "not run");
      }
    }
    need(VERDICTS.keySet().containsAll(rows), "there is an unknown row in " + rows);
    if (!rows.isEmpty()) {
      VERDICTS.keySet().retainAll(rows);
    }
  }

  static void exclude(String row, String reason) {
    VERDICTS.replace(row, "does not apply: " + reason);
  }

  /** Runs a check of these rows, and then closes what it has passed to use(). */
  static void row(String rows, Check check) {
    if (Collections.disjoint(VERDICTS.keySet(), List.of(rows.split(" ")))) {
      return;
    }
    long began = now();
    try {
      check.run();
      for (var row : rows.split(" ")) {
        VERDICTS.replace(row, "not run", "holds");
      }
    } catch (Exception | AssertionError e) {
      e.printStackTrace();
      also(rows, false, e instanceof AssertionError ? e.getMessage() : e.toString());
    }
    while (!OPENED.get().isEmpty()) {
      failsToRun(OPENED.get().pop()::close);
    }
    System.out.println("checked " + rows + " in " + (now() - began) + " ms");
  }

  /** Ends the check unless the condition, which all of its rows need, is met. */
  static void need(boolean good, String otherwise) {
    if (!good) {
      throw new AssertionError(otherwise);
    }
  }

  /** Records a condition that only some of the check's rows need. */
  static void also(String rows, boolean good, String otherwise) {
    if (!good) {
      for (var row : rows.split(" ")) {
        VERDICTS.computeIfPresent(row,
            (name, old) -> (old.startsWith("fails") ? old + "; " : "fails: ") + otherwise);
      }
    }
  }

  /** Records a condition of the row that the product is known not to meet, for this reason. */
  static void partly(String row, boolean good, String reason) {
    if (!good) {
      VERDICTS.computeIfPresent(row,
          (name, old) -> old.startsWith("fails") ? old : "holds partly: " + reason);
    }
  }

  static <T extends AutoCloseable> T use(T resource) {
    OPENED.get().push(resource);
    return resource;
  }

  /** Prints the verdicts, and returns whether all selected rows have run and none has failed. */
  static boolean report() {
    VERDICTS.forEach((row, verdict) -> System.out.println(row + "\t" + verdict));
    var counts = VERDICTS.values().stream()
        .collect(Collectors.groupingBy(verdict -> verdict.split(":")[0], Collectors.counting()));
    System.out.println("contract from Java: of " + VERDICTS.size() + " rows "
        + Stream.of("holds", "holds partly", "fails", "does not apply", "not run")
            .map(kind -> kind + " " + counts.getOrDefault(kind, 0L))
            .collect(Collectors.joining(", ")));
    return Set.of("holds", "holds partly", "does not apply").containsAll(counts.keySet());
  }
}
