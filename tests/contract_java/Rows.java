package contract;

import static contract.Tools.failsToRun;
import static contract.Tools.now;

import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Runs checks, and records the verdicts of their rows. */
final class Rows {
  private static final String GROUP_SIZES = "T13 N10 H5 P4 S21 C11 L10 M8 J25 Q6 K4 E1";
  private static final Map<String, String> VERDICTS = new LinkedHashMap<>();
  private static final List<AutoCloseable> OPENED = new CopyOnWriteArrayList<>();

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
    while (!OPENED.isEmpty()) {
      failsToRun(OPENED.remove(OPENED.size() - 1)::close);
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

  static <T extends AutoCloseable> T use(T resource) {
    OPENED.add(resource);
    return resource;
  }

  /** Prints the verdicts, and returns whether all selected rows that apply hold. */
  static boolean report() {
    VERDICTS.forEach((row, verdict) -> System.out.println(row + "\t" + verdict));
    var counts = VERDICTS.values().stream()
        .collect(Collectors.groupingBy(verdict -> verdict.split(":")[0], Collectors.counting()));
    System.out.println("contract from Java: of " + VERDICTS.size() + " rows "
        + Stream.of("holds", "fails", "does not apply", "not run")
            .map(kind -> kind + " " + counts.getOrDefault(kind, 0L))
            .collect(Collectors.joining(", ")));
    return Set.of("holds", "does not apply").containsAll(counts.keySet());
  }
}
