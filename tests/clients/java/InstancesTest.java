package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Session options, state listeners, bound executors, and JVMs that do not close their client. */
final class InstancesTest extends Fixture {
  @Test
  void optionsAreValidatedAndTheEnvironmentCanDisableSessions() {
    var invalid = IllegalArgumentException.class;
    assertThrows(invalid, () -> builder("a").sessionTtl(Duration.ofSeconds(1)));
    assertThrows(invalid, () -> builder("a").jobConcurrency(-1));
    assertThrows(invalid, builder("a").application("a/b")::connect);
    assertThrows(invalid, () -> builder("a").connect(Map.of("COTERIE_SESSIONS", "maybe"), FOLDER));
    try (var disabled = builder("a").connect(Map.of("COTERIE_SESSIONS", "false"), FOLDER)) {
      fails("not_found", disabled.instance()::register);
      assertFalse(disabled.instance().name().equals(b.instance().name()));
    }
  }

  @Test
  void instanceWithoutASessionIsReadyIfItsNodeIs() throws Exception {
    try (var client = builder("a").sessions(false).drainDelay(Duration.ZERO).connect()) {
      eventually(client.instance()::ready);
      client.close();
      assertFalse(client.instance().ready() || client.instance().acceptingRequests());
    }
  }

  @Test
  void oneTimeLocalJobWaitsWhileItsInstanceIsPassive() throws Exception {
    var seen = new LinkedBlockingQueue<String>();
    a.instance().passivate();
    var job = a.scheduler().scheduleLocal("late", JobConfig.local().at(Instant.now()),
        run -> Result.done("" + seen.add("run")));
    a.status(); // The job's time passes during this call.
    assertTrue(seen.isEmpty());
    a.instance().activate();
    assertTrue(job.ended().await(LONG));
    assertEquals(List.of("run"), List.copyOf(seen));
  }

  @Test
  void activatingListenerMayUseTheClientAndDelaysItsLocalJob() throws Exception {
    var seen = new LinkedBlockingQueue<String>();
    var me = a.instance();
    me.passivate();
    me.onState(state -> {
      if (state == Instance.State.ACTIVATING) {
        a.scheduler().scheduleLocal("warm", JobConfig.local().at(Instant.now()),
            run -> Result.done("" + seen.add("run")));
        seen.add("locked " + a.lockService().getLockForName("warming").tryLock());
        me.activate();
        seen.add("active " + me.active());
      }
    });
    me.activate();
    assertTrue(me.active());
    assertEquals(List.of("locked true", "active false", "run"),
        List.of(next(seen), next(seen), next(seen)));
  }

  @Test
  void boundExecutorHasLimitsAndTheDrainEndsItsTasks() throws Exception {
    try (var client = builder("a").drain(Duration.ofMillis(100)).connect()) {
      var executor = client.instance().boundExecutor();
      var started = new Semaphore(0);
      Callable<Object> stuck = () -> {
        started.release();
        return new LinkedBlockingQueue<>().take();
      };
      var running = Stream.generate(() -> executor.submit(stuck))
          .limit(BoundExecutor.MAX_THREADS).toList();
      started.acquire(running.size());
      var waiting = Stream.generate(() -> executor.submit(stuck))
          .limit(BoundExecutor.MAX_WAITING).toList();
      assertEquals("limit", rejection(executor));
      client.instance().passivate();
      assertEquals("passive", rejection(executor));
      assertTrue(assertThrows(ExecutionException.class, () -> done(running.get(0)))
          .getCause() instanceof InterruptedException);
      eventually(() -> waiting.stream().allMatch(Future::isCancelled));
      executor.shutdown();
      assertTrue(executor.awaitTermination(LONG.toSeconds(), TimeUnit.SECONDS));
    }
  }

  @Test
  void boundTaskCanCloseItsClient() throws Exception {
    var client = builder("a").drain(Duration.ofDays(1)).connect();
    var executor = client.instance().boundExecutor();
    done(executor.submit(client::close));
    assertEquals("client_closed", rejection(executor));
  }

  @Test
  void restartedPassiveInstanceRunsNoBoundTask() {
    var builder = builder("a").instance("restarted");
    try (var first = builder.connect()) {
      first.instance().passivate();
    }
    try (var second = builder.connect()) {
      assertEquals("passive", rejection(second.instance().boundExecutor()));
    }
  }

  @ParameterizedTest
  @CsvSource({"plain,,", "handler,,", "hook, guarded, ran", "flush, flushed, '0 again, true'",
      "late, flushed, '0 again, false'"})
  void exitEndsTheSessionAndLetsHooksUseTheClient(String mode, String key, String written)
      throws Exception {
    exit(mode);
    assertTrue(b.values().get("exiting/" + mode).isEmpty());
    b.tryLock("exiting/" + mode).orElseThrow().close();
    if (key != null) {
      assertEquals(written, b.values().get("exiting/" + key).orElseThrow().text());
    }
  }

  @Test
  void exitWithoutTheShutdownHookLeavesTheSessionOpen() throws Exception {
    exit("unhooked");
    assertTrue(b.values().get("exiting/unhooked").isPresent());
  }

  /** Runs Exiting over TCP, where a node cannot see that the process has exited. */
  private static void exit(String mode) throws Exception {
    var program = java(Exiting.class, mode);
    program.environment().put("COTERIE_API", System.getenv("PLAIN"));
    program.environment().put("COTERIE_TOKEN", order("token " + mode));
    run(program, 0);
  }

  private static String rejection(Executor executor) {
    var error = assertThrows(RejectedExecutionException.class, () -> executor.execute(() -> { }));
    return ((CoterieException) error.getCause()).code();
  }
}
