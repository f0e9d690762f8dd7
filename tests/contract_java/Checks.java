package contract;

import static contract.Tools.failsToRun;
import static contract.Tools.now;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;

/** Runs checks, and prints their results. Each thread runs one check at a time. */
final class Checks {
  private static final AtomicInteger PASSED = new AtomicInteger();
  private static final AtomicInteger FAILED = new AtomicInteger();
  private static final ThreadLocal<Running> CURRENT = new ThreadLocal<>();
  private static volatile String selected = "";

  interface Check {
    void run() throws Exception;
  }

  private record Running(String name, List<String> failures, Deque<AutoCloseable> opened) { }

  private Checks() { }

  /** Runs only the checks whose names contain this text. */
  static void select(String text) {
    selected = text;
  }

  /** Runs a check, and then closes what it has passed to use(). */
  static void check(String name, Check check) {
    if (!name.contains(selected)) {
      return;
    }
    var running = new Running(name, new ArrayList<>(), new ArrayDeque<>());
    CURRENT.set(running);
    long began = now();
    try {
      check.run();
    } catch (Exception | AssertionError e) {
      e.printStackTrace();
      var place = Arrays.stream(e.getStackTrace())
          .filter(at -> at.getClassName().matches("contract\\.\\w+Checks")).findFirst();
      also(false, e + place.map(at -> " at " + at).orElse(""));
    }
    running.opened().forEach(resource -> failsToRun(resource::close));
    boolean passed = running.failures().isEmpty();
    (passed ? PASSED : FAILED).incrementAndGet();
    System.out.println(passed ? "ok     " + name + " (" + (now() - began) + " ms)"
        : "failed " + name + ": " + String.join("; ", running.failures()));
  }

  /** Fails and ends the check unless the condition is met. */
  static void need(boolean good, String otherwise) {
    if (!good) {
      throw new AssertionError(otherwise);
    }
  }

  /** Fails the check unless the condition is met, but lets it continue. */
  static void also(boolean good, String otherwise) {
    if (!good) {
      CURRENT.get().failures().add(otherwise);
    }
  }

  /** Reports an expectation that the product is known not to meet, without failing the check. */
  static void limitation(boolean good, String reason) {
    if (!good) {
      System.out.println("known limitation of \"" + CURRENT.get().name() + "\": " + reason);
    }
  }

  static <T extends AutoCloseable> T use(T resource) {
    CURRENT.get().opened().push(resource);
    return resource;
  }

  /** Prints the totals, and returns whether some checks have run and all have passed. */
  static boolean report() {
    System.out.println(PASSED + " passed, " + FAILED + " failed");
    return PASSED.get() > 0 && FAILED.get() == 0;
  }
}
