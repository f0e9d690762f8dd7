import coterie.AtomicFiles;
import coterie.Cache;
import coterie.CacheSettings;
import coterie.Codec;
import coterie.Config;
import coterie.Coterie;
import coterie.CoterieException;
import coterie.DuplicateEntryException;
import coterie.Election;
import coterie.EntryFailure;
import coterie.EntryFilter;
import coterie.EntryStatus;
import coterie.FailureNotice;
import coterie.Handler;
import coterie.Hold;
import coterie.IndexFeed;
import coterie.Instance;
import coterie.InstanceInfo;
import coterie.JobConfig;
import coterie.Journal;
import coterie.LockOptions;
import coterie.Member;
import coterie.Middleware;
import coterie.Plugins;
import coterie.Questions;
import coterie.QueueControls;
import coterie.QueueDetails;
import coterie.QueueItem;
import coterie.Result;
import coterie.Signal;
import coterie.Subscription;
import coterie.Value;
import coterie.ValueEvent;
import coterie.Values;
import coterie.WorkQueue;
import coterie.WriteOptions;
import coterie.internal.Json;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.management.ManagementFactory;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Iterator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.logging.Logger;
import java.util.logging.SimpleFormatter;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import javax.management.JMException;
import javax.management.ObjectName;

/** The conformance driver for the Java client. ../README.md describes its protocol. */
public final class Driver {
  private static final Map<Long, Object> OBJECTS = new ConcurrentHashMap<>();
  private static final Map<Long, Future<?>> CALLS = new ConcurrentHashMap<>();
  private static final ExecutorService THREADS = Executors.newCachedThreadPool();
  private static final AtomicLong LAST_WORK_ID = new AtomicLong();
  private static final Logger LOGGER = Logger.getLogger("coterie");
  private static final List<String> LOGGED = new CopyOnWriteArrayList<>();

  private final Json r;
  private final String name;
  private final String key;
  private final Object target;
  private final Coterie c;

  private record Work(Signal stop, WorkQueue.Work delivery, CompletableFuture<Json> end) { }

  private record LocalJob(Coterie client, String id, Subscription running)
      implements AutoCloseable {
    @Override
    public void close() {
      running.close();
    }
  }

  private record Snapshot(Stream<Value> values, Iterator<Value> rest) implements AutoCloseable {
    @Override
    public void close() {
      values.close();
    }
  }

  /** Marks each new message with its name, and reports each call of a handler. */
  private record Layer(String name, Consumer<Object> events) implements Middleware {
    @Override
    public CompletionStage<Long> add(String queue, QueueItem entry,
        Function<QueueItem, CompletionStage<Long>> next) {
      return next.apply(entry.message(entry.message() + " " + name));
    }

    @Override
    public Result handle(WorkQueue.Work work, Handler<WorkQueue.Work> next) throws Exception {
      events.accept(List.of(name, "entered"));
      var ending = "threw";
      try {
        var result = next.handle(work);
        ending = "returned";
        return result;
      } finally {
        events.accept(List.of(name, ending));
      }
    }
  }

  /** Announces each batch as a work item, and with `on_gap` also each gap. */
  private final class Batches implements Journal.Processor {
    @Override
    public Result handle(List<Journal.Entry> entries) throws Exception {
      return Driver.this.handle(null, null, Map.of("messages", messages(entries)));
    }

    @Override
    public void onGap(Journal.Gap gap) {
      if (!r.flag("on_gap")) {
        Journal.Processor.super.onGap(gap);
      }
      var range = List.of(gap.first(), gap.last());
      try {
        announce(r.number("id"), null, null, Map.of("gap", range)).get();
      } catch (InterruptedException | ExecutionException e) {
        throw new IllegalStateException(e);
      }
    }
  }

  /** Announces each change as a work item, and stores nothing but its position. */
  private final class Index implements IndexFeed.Index {
    private long stored = r.number("position");

    @Override
    public long position() {
      return stored;
    }

    @Override
    public void add(List<Journal.Entry> entries) throws Exception {
      store(List.of("add", messages(entries)), entries.get(entries.size() - 1).id(), null);
    }

    @Override
    public void rebuild(IndexFeed.Rebuild rebuild) throws Exception {
      store(List.of("rebuild", rebuild.position(), rebuild.gap()), rebuild.position(),
          rebuild.stop());
    }

    private void store(List<Object> step, long position, Signal stop) throws Exception {
      var end = announce(r.number("id"), stop, null, Map.of("step", step)).get();
      if (end.text("outcome").equals("throw")) {
        throw new Exception(end.text("reason"));
      }
      stored = end.has("position") ? end.number("position") : position;
    }
  }

  private Driver(Json request) {
    r = request;
    name = r.text("name");
    key = r.text("key");
    target = OBJECTS.get(r.number("target"));
    c = target instanceof Coterie client ? client : null;
  }

  public static void main(String[] arguments) {
    LOGGER.setFilter(record -> LOGGED.add(new SimpleFormatter().format(record)));
    new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines()
        .forEach(line -> THREADS.execute(new Driver(Json.parse(bytes(line)))::execute));
    THREADS.shutdownNow();
  }

  private void execute() {
    long id = r.number("id");
    try {
      send(Map.of("id", id, "result", call(r.text("op"))));
    } catch (Exception e) {
      sendError("id", e);
    }
  }

  /** Starts an operation, with the library's asynchronous method if there is one. */
  private Future<?> begin() {
    return switch (r.text("op")) {
      case "get" -> respond(values().getAsync(key), value -> orNull(value.map(Value::text)));
      case "put" -> respond(c.values().putAsync(key, r.text("value")), revision -> revision);
      case "add" -> respond(c.queue(name).addAsync(queueItem()), id -> id);
      default -> THREADS.submit(this::execute);
    };
  }

  private <T> Future<T> respond(CompletableFuture<T> call, Function<T, Object> describe) {
    call.whenComplete((result, error) -> {
      if (error == null) {
        send(Map.of("id", r.number("id"), "result", describe.apply(result)));
      } else {
        sendError("id", error instanceof CompletionException ? error.getCause() : error);
      }
    });
    return call;
  }

  private void sendError(String address, Throwable e) {
    boolean isCancelled = e instanceof CancellationException || e instanceof InterruptedException;
    var other = isCancelled ? "cancelled" : "driver";
    var code = e instanceof CoterieException known ? known.code() : other;
    send(Map.of(address, r.number("id"), "error", code, "message", e.toString()));
  }

  /** Executes an operation and returns its result. */
  private Object call(String op) throws Exception {
    return switch (op) {
      case "connect" -> keep(connect());
      case "start" -> keep(Coterie.node().set("name", name).set("data", r.text("data"))
          .set("bind", r.text("bind")).set("seeds", r.texts("seeds"))
          .set("plugin", r.has("plugin") ? r.object("plugin").asTexts() : null)
          .set("linger", Duration.ofSeconds(1)).set("wait-for-stop", false)
          .client(startOptions()).start());
      case "logged" -> LOGGED.stream().filter(line -> line.contains(r.text("containing"))).toList();
      case "count_objects" -> countObjects();
      case "node" -> c.status().node();
      case "members" -> c.members().stream().map(Member::name).toList();

      case "get" -> orNull(values().get(key).map(Value::text));
      case "put" -> put();
      case "remove" -> c.values().remove(key);
      case "keys" -> c.values().keys(r.text("prefix")).toList();
      case "increment" ->
          c.values().transaction().guard(guard().guard()).add(key, 1).commit().result();
      case "counter_add" -> c.values().add(key, r.has("amount") ? r.number("amount") : 1,
          r.span("ttl_ms").orElse(null));
      case "get_many" -> c.values().getMany(r.texts("keys")).values().stream()
          .collect(Collectors.toMap(Value::key, Value::text));
      case "put_many" -> c.values().putMany(r.object("puts").asTexts().entrySet().stream()
          .collect(Collectors.toMap(Map.Entry::getKey, put -> bytes(put.getValue()))),
          seconds("ttl").orElse(null));
      case "burst" -> burst();
      case "transact" -> transact();
      case "credit" -> credit();
      case "watch" -> keep(c.values().watch(r.text("prefix")).listen(e -> emit(describe(e))));

      case "lock" -> keep(lock());
      case "waiters" -> c.lockInfo(name).waiters();
      case "campaign" -> keep(r.has("wait")
          ? c.election(name).tryCampaign(r.text("label"), seconds("wait").get()).orElseThrow()
          : c.election(name).campaign(r.text("label")));
      case "leader" -> orNull(c.election(name).leader().map(Election.Leader::label));
      case "watch_leader" -> keep(c.election(name).watch()
          .listen(leader -> emit(orNull(leader.map(Election.Leader::label)))));
      case "held" -> ((Hold) target).isValid();
      case "valid_ms" -> ((Hold) target).validFor().toMillis();

      case "append" -> r.has("key") ? append(List.of(r.text("message"))).get(0)
          : c.journal(name).append("entry", r.text("message"));
      case "append_all" -> appendAll();
      case "read" -> messages(c.journal(name).read(r.number("after"), 100).entries());
      case "follow" -> keep(c.journal(name).follow(r.number("after"))
          .listen(event -> emit(event instanceof Journal.Gap gap
              ? List.of(gap.first(), gap.last()) : ((Journal.Entry) event).message())));
      case "process" ->
          keep(c.journal(name).process(r.text("consumer"), (int) r.number("limit"), new Batches()));
      case "peek" -> messages(c.journal(name).peek(r.text("consumer"), 100));
      case "count" -> c.journal(name).count(r.text("consumer"));

      case "schedule" -> {
        var job = JobConfig.forJobRunnerKey(r.text("runner")).cron(r.text("cron"))
            .withParameters(r.object("params").asMap()).tags(r.object("tags").asTexts());
        job = r.optionalText("on_overlap").map(policy -> policy.toUpperCase(Locale.ROOT))
            .map(JobConfig.Overlap::valueOf).map(job::onOverlap).orElse(job);
        yield c.scheduler().putJob(name, r.flag("at_most_once") ? job : job.rerunIfLost());
      }
      case "history" ->
          c.scheduler().history(name, 100).stream().flatMap(run -> run.outcome().stream()).toList();
      case "runner" -> keep(c.scheduler().registerJobRunner(name, run -> handle(run.stop(), null,
          Map.of("job", run.job(), "params", run.parameters(),
              "fence", Long.toUnsignedString(run.fence())))));

      case "listen" -> keep(r.flag("remote")
          ? c.messaging().registerListener(name, message -> emit(message.text()))
          : c.messaging().watch(name).listen(message -> emit(message.text())));
      case "answer" -> keep(c.questions().answer(name, q -> bytes(r.text("prefix") + q.text())));
      case "ask" -> c.questions().askAll(name, bytes(r.text("message")), seconds("wait").get())
          .stream().filter(Questions.Answer::isAnswered)
          .collect(Collectors.toMap(Questions.Answer::node, Questions.Answer::text));
      default -> callState(op);
    };
  }

  private Object callState(String op) throws Exception {
    return switch (op) {
      case "cache" -> keep(openCache());
      case "load" -> cache().get(key);
      case "stats" -> Map.of("hits", cache().stats().hits(), "misses", cache().stats().misses(),
          "loads", cache().stats().loads());
      case "wait_visible" -> c.journal(name).waitVisible(seconds("timeout").get());
      case "index_feed" -> keep(c.journal(name).indexFeed((int) r.number("limit"), new Index()));
      case "wait_current" -> ((IndexFeed) target).waitCurrent(seconds("timeout").get());
      case "index_progress" -> {
        var progress = ((IndexFeed) target).progress();
        yield Map.of("state", lowerCase(progress.state()), "position", progress.position(),
            "behind", progress.behind(), "error", orNull(progress.error()));
      }
      case "snapshot" -> {
        var values = c.values().snapshot(r.text("prefix"));
        yield keep(new Snapshot(values, values.iterator()));
      }
      case "next" -> take(((Snapshot) target).rest());
      case "config" -> keep(c.config(name, r.text("initial"), Codec.text()));
      case "value" -> setting().get();
      case "atomic_read" -> HexFormat.of().formatHex(AtomicFiles.atomicRead(path()));
      default -> callQueue(op);
    };
  }

  private Object callQueue(String op) throws Exception {
    long entry = r.number("entry");
    return switch (op) {
      case "add" -> c.queue(name).add(queueItem());
      case "add_if_absent" -> {
        var added = c.queue(name).addIfAbsent(queueItem());
        yield List.of(added.id(), added.duplicate());
      }
      case "add_all" -> c.queue(name)
          .addAll(r.texts("messages").stream().map(this::scheduled).toList());
      case "dead_letters" -> c.queue(name).deadLetters()
          .map(dead -> List.of(dead.message(), orNull(dead.error()))).toList();
      case "work" -> keep(c.queue(name).work((int) r.number("concurrency"), this::handleEntry));
      case "failure_notice" -> {
        var notice = FailureNotice.of(((Work) target).delivery());
        yield Map.of("queue", notice.queue(), "id", notice.id(), "cause", notice.cause(),
            "attempt", notice.attempt(), "group", notice.group(), "error", notice.error());
      }
      case "stopped" -> ((Work) target).stop().isSet();
      case "controls" -> describe(c.queue(name).details().get().controls());
      case "workers" -> c.queue(name).details().get().workers().stream()
          .map(one -> List.of(one.concurrency(), one.active(), one.stopping())).toList();
      case "entries" -> c.queue(name).entries(filter()).map(one -> one.entry().id()).toList();
      case "entry" -> orNull(c.queue(name).entry(entry).map(Driver::describe));
      case "wait" -> describe(c.queue(name).wait(entry, seconds("timeout").get()));
      case "retry_now" -> c.queue(name).retryNow(entry);
      case "cancel" -> c.queue(name).cancel(entry);
      case "retry_all" -> c.queue(name).retryAll(filter());
      case "cancel_all" -> c.queue(name).cancelAll(filter());
      case "purge" -> c.queue(name).purge(filter(), r.flag("release_keys"));
      case "release_key" -> c.queue(name).releaseKey(key);
      case "commit" -> commit();
      default -> callInstance(op);
    };
  }

  private Object callInstance(String op) throws Exception {
    return switch (op) {
      case "active" -> c.instance().active();
      case "ready" -> c.instance().ready();
      case "accepting_requests" -> c.instance().acceptingRequests();
      case "owners" ->
          r.texts("keys").stream().map(one -> orNull(c.instance().ownerOf(one))).toList();
      case "on_state" -> keep(c.instance().onState(this::onState));
      case "listen_for_senders" -> keep(c.messaging().watch(name)
          .listen(message -> emit(List.of(message.sender(), orNull(message.instance())))));
      case "answer_with_sender" ->
          keep(c.questions().answer(name, question -> bytes(question.instance().orElse(""))));
      case "holder_instances" ->
          c.lockInfo(name).holders().stream().map(one -> orNull(one.instance())).toList();
      case "leader_instance" -> orNull(c.election(name).leader().get().instance());
      case "run_instances" ->
          c.scheduler().history(name, 100).stream().map(one -> orNull(one.instance())).toList();
      case "job_instance" -> orNull(c.scheduler().getJobDetails(name).get().instance());
      case "plugins" -> describe(c.plugins());
      case "instances" -> describe(c.instances(r.text("application")));
      case "watch_members" -> keep(c.watchMembers().listen(event -> emit("members")));
      case "watch_cache" -> keep(c.caches().watch(name).listen(event -> emit(
          event.bytes().length > 0 ? event.text() : event.kind().name().toLowerCase())));
      case "watch_instances" ->
          keep(c.watchInstances(r.text("application")).listen(all -> emit(describe(all))));
      case "ask_instances" ->
          c.questions().askInstances(name, bytes(r.text("message")), seconds("wait").get()).stream()
              .map(one -> List.of(orNull(one.instance()), one.answer().node(), one.answer().text()))
              .toList();
      case "schedule_local" -> keep(scheduleLocal());
      case "outcomes" -> {
        var job = (LocalJob) target;
        yield job.client().scheduler().localHistory(job.id(), 100).stream()
            .map(run -> run.outcome().get()).toList();
      }
      case "data_directory" -> c.dataDirectory(r.text("folder")).toString();
      case "shared_directory" -> c.sharedDirectory(r.text("folder")).toString();
      default -> {
        run(op);
        yield Json.NULL;
      }
    };
  }

  /** Executes an operation that has no result. */
  private void run(String op) throws Exception {
    switch (op) {
      case "close", "release" -> {
        if (r.has("drain")) {
          c.drainAndClose(seconds("drain").get());
        } else {
          ((AutoCloseable) target).close();
        }
      }
      case "together" -> r.objects("calls", Driver::new)
          .forEach(call -> CALLS.put(call.r.number("id"), call.begin()));
      case "forget" -> OBJECTS.remove(r.number("target"));
      case "abort" -> CALLS.get(r.number("call")).cancel(true);
      case "await_ending" -> ((Hold) target).ending().await();
      case "await_lost" -> ((Hold) target).lost().await();
      case "await_stop" -> ((Work) target).stop().await();
      case "finish" -> ((Work) target).end().complete(r);
      case "progress" -> ((Work) target).delivery().progress(r.text("text"));
      case "pause" -> c.queue(name).pause();
      case "resume" -> c.queue(name).resume();
      case "set_controls" -> c.queue(name).setControls(controls());
      case "reset" -> c.journal(name).reset(r.text("consumer"));
      case "rebuild" -> ((IndexFeed) target).rebuild();
      case "run_job" -> c.scheduler().runNow(name);
      case "cancel_job" -> c.scheduler().cancelRuns(name);
      case "abandon_job" -> c.scheduler().abandonRuns(name);
      case "publish" -> c.messaging().publish(name, r.text("message"));
      case "invalidate" -> cache().remove(key);
      case "put_value" -> cache().put(key, r.text("value"));
      case "flush_all" -> c.caches().flushAll();
      case "set_value" -> setting().set(r.text("value"));
      case "atomic_write" ->
          AtomicFiles.atomicWrite(path(), HexFormat.of().parseHex(r.text("hex")));
      case "run_bound" -> runBound();
      case "invalidate_key" -> c.caches().invalidate(name, key);
      case "invalidate_and_wait" -> c.caches().invalidateAndWait(name, key);
      case "register" -> c.instance().register();
      case "activate" -> c.instance().activate();
      case "passivate" -> seconds("drain")
          .ifPresentOrElse(c.instance()::passivate, c.instance()::passivate);
      case "break_lock" -> c.admin().breakLock(name, r.number("fence"));
      case "revoke_session" -> c.admin().revokeSession(r.text("session"));
      case "activate_instance" ->
          c.admin().activateInstance(r.text("application"), r.text("instance"));
      case "passivate_instance" ->
          c.admin().passivateInstance(r.text("application"), r.text("instance"));
      default -> throw new UnsupportedOperationException(op);
    }
  }

  private Coterie connect() {
    // The other clients also give handlers 30 seconds when the instance becomes passive.
    var builder = Coterie.builder().addresses(r.texts("addresses").toArray(String[]::new))
        .tags(r.object("tags").asTexts()).followNode(r.flag("follow_node"))
        .drain(seconds("grace").orElse(Duration.ofSeconds(30)))
        .localCachesOnly(r.flag("local_caches_only"))
        .middleware(r.texts("middleware").stream().map(one -> new Layer(one, this::emit))
            .toArray(Middleware[]::new));
    seconds("drain_delay").ifPresent(builder::drainDelay);
    r.optionalText("token").ifPresent(builder::token);
    r.optionalText("application").ifPresent(builder::application);
    r.optionalText("instance").ifPresent(builder::instance);
    r.optionalText("advertise").ifPresent(builder::advertise);
    seconds("timeout").ifPresent(builder::timeout);
    seconds("session_ttl").ifPresent(builder::sessionTtl);
    r.optionalText("job_concurrency").map(Integer::valueOf).ifPresent(builder::jobConcurrency);
    r.optionalText("sessions").map(Boolean::valueOf).ifPresent(builder::sessions);
    if (r.flag("on_error")) {
      builder.onError(error -> emit(error.getMessage()));
    }
    return builder.startInBackground(r.flag("start_offline")).connect();
  }

  private Values values() {
    return r.flag("stale") ? c.values().stale() : c.values();
  }

  private long put() {
    var options = new WriteOptions();
    options = r.has("if_revision") ? options.ifRevision(r.number("if_revision")) : options;
    options = r.has("guard") ? options.guard(guard().guard()) : options;
    options = r.flag("ephemeral") ? options.ephemeral() : options;
    return c.values().put(key, r.text("value"), seconds("ttl").map(options::ttl).orElse(options));
  }

  private List<Long> burst() {
    return LongStream.range(0, r.number("count"))
        .mapToObj(i -> c.values().transaction().add(key, 1).commitAsync()
            .thenCombine(c.values().getAsync(key), (outcome, value) -> outcome.result()))
        .toList().stream().map(CompletableFuture::join).toList();
  }

  private long transact() {
    var transaction = c.values().transaction().ifRevision(key, r.number("if_revision"));
    r.object("puts").asTexts().forEach(transaction::put);
    return transaction.commit().revision();
  }

  private List<Long> append(List<String> messages) {
    var items = messages.stream().map(message -> new Journal.Item("entry", message)).toList();
    return c.journal(name).append(items, r.optionalText("key").orElse(null), null);
  }

  private Object appendAll() {
    try {
      return append(r.texts("messages"));
    } catch (DuplicateEntryException e) {
      return Map.of("duplicate_of", e.id(), "ids", e.ids());
    }
  }

  private Object credit() {
    var transaction = c.values().transaction().add(key, 1);
    for (var list : List.of("failing", "skipping")) {
      r.texts(list).forEach(one -> transaction.enqueue(key,
          new QueueItem("").idempotencyKey(one).skipIfDuplicate(list.equals("skipping"))));
    }
    try {
      return Map.of("enqueued", transaction.commitWithIds().enqueued());
    } catch (DuplicateEntryException e) {
      return Map.of("duplicate_of", e.id());
    }
  }

  private Object commit() {
    var transaction = c.values().transaction();
    r.object("puts").asTexts().forEach(transaction::put);
    r.optionalText("if_exists").ifPresent(transaction::ifExists);
    forEachPair("enqueue", (queue, message) -> transaction.enqueue(queue, scheduled(message)));
    forEachPair("append", (journal, message) -> transaction.append(journal, "entry", message));
    delivery("if_current").ifPresent(transaction::ifCurrent);
    delivery("complete").ifPresent(work -> transaction.complete(work, r.text("result")));
    var outcome = transaction.commitWithIds();
    return Map.of("enqueued", outcome.enqueued(), "appended", outcome.appended());
  }

  /**
   * The class histogram follows a full garbage collection. Strings and arrays of primitives are
   * omitted, because the JIT compiler and the garbage collector create them too.
   */
  private static Object countObjects() throws JMException {
    LOGGED.clear();
    var histogram = (String) ManagementFactory.getPlatformMBeanServer().invoke(
        new ObjectName("com.sun.management:type=DiagnosticCommand"), "gcClassHistogram",
        new Object[] {null}, new String[] {String[].class.getName()});
    return Pattern.compile("\\d+: +(\\d+) +\\d+ +(\\S+)").matcher(histogram).results()
        .filter(row -> !row.group(2).matches("java.lang.String|\\[."))
        .map(row -> List.of(row.group(2), Long.valueOf(row.group(1)))).toList();
  }

  private Hold lock() throws InterruptedException {
    var options = r.flag("shared") ? new LockOptions().shared() : new LockOptions();
    options = r.has("permits") ? options.permits((int) r.number("permits")) : options;
    options = seconds("delay").map(options::delay).orElse(options);
    return c.lock(name, seconds("wait").map(options::waitAtMost).orElse(options));
  }

  private QueueItem queueItem() {
    var item = r.has("hex") ? QueueItem.ofBytes(HexFormat.of().parseHex(r.text("hex")))
        : new QueueItem(r.text("message"));
    r.optionalText("key").ifPresent(item::idempotencyKey);
    r.optionalText("type").ifPresent(item::type);
    r.optionalText("group").ifPresent(item::group);
    r.optionalText("traceparent").ifPresent(item::traceparent);
    seconds("delay").ifPresent(item::delay);
    seconds("expires").ifPresent(item::expires);
    r.time("not_before").ifPresent(item::notBefore);
    seconds("handler_timeout").ifPresent(item::handlerTimeout);
    r.optionalText("attempts").map(Integer::valueOf).ifPresent(item::attempts);
    return item;
  }

  private QueueItem scheduled(String message) {
    var item = new QueueItem(message);
    r.optionalText("attempts").map(Integer::valueOf).ifPresent(item::attempts);
    return r.time("not_before").map(item::notBefore).orElse(item);
  }

  private QueueControls controls() {
    var controls = new QueueControls();
    r.optionalText("max_concurrency").map(Integer::valueOf).ifPresent(controls::maxConcurrency);
    r.optionalText("rate_limit").map(Integer::valueOf).ifPresent(controls::rateLimit);
    seconds("rate_period").ifPresent(controls::ratePeriod);
    seconds("handler_timeout").ifPresent(controls::handlerTimeout);
    seconds("result_ttl").ifPresent(controls::resultTtl);
    r.optionalText("on_failure").ifPresent(controls::onFailure);
    return controls;
  }

  private EntryFilter filter() {
    var filter = r.flag("failed") ? new EntryFilter().failed() : new EntryFilter();
    if (r.has("states")) {
      filter.states(r.texts("states").stream().map(state -> state.toUpperCase(Locale.ROOT))
          .map(EntryStatus.State::valueOf).toArray(EntryStatus.State[]::new));
    }
    r.optionalText("group").ifPresent(filter::group);
    r.optionalText("type").ifPresent(filter::type);
    r.optionalText("search").ifPresent(filter::search);
    return r.flag("newest_first") ? filter.newestFirst() : filter;
  }

  private Cache<String> openCache() {
    var loads = new AtomicLong();
    Function<String, String> loader = missing -> {
      var value = missing + ":" + loads.incrementAndGet();
      if (missing.equals(r.text("slow_key"))) {
        announce(r.number("id"), null, null, Map.of()).join();
      }
      return value;
    };
    var settings = new CacheSettings().maxEntries((int) r.number("max_entries"));
    settings = r.flag("local") ? settings.local() : settings;
    settings = r.flag("synchronous") ? settings.synchronous() : settings;
    seconds("refresh_after_write").ifPresent(settings::refreshAfterWrite);
    r.optionalText("flushable").map(Boolean::valueOf).ifPresent(settings::flushable);
    r.optionalText("statistics").map(Boolean::valueOf).ifPresent(settings::statistics);
    Codec<String> codec = Codec.text((int) r.number("schema"), text -> text, text -> {
      if (text.startsWith("!")) {
        throw new IllegalArgumentException(text);
      }
      return text;
    });
    return r.flag("by_copy") ? c.caches().getCache(name, loader, settings.replicateViaCopy(codec))
        : c.caches().getCache(name, loader, settings);
  }

  @SuppressWarnings("unchecked")
  private Cache<String> cache() {
    return (Cache<String>) target;
  }

  @SuppressWarnings("unchecked")
  private Config<String> setting() {
    return (Config<String>) target;
  }

  private Path path() {
    return Path.of(r.text("path"));
  }

  private Object take(Iterator<Value> values) {
    var pairs = new ArrayList<List<String>>();
    while (pairs.size() < r.number("count") && values.hasNext()) {
      var value = values.next();
      pairs.add(List.of(value.key(), value.text()));
    }
    return pairs;
  }

  private LocalJob scheduleLocal() {
    if (OBJECTS.get(r.number("replaces")) instanceof LocalJob previous) {
      previous.close();
    }
    var config = JobConfig.local().every(seconds("every").get());
    return new LocalJob(c, name, c.scheduler().scheduleLocal(name, config, run -> {
      if (r.flag("announce")) {
        return handle(run.stop(), null, Map.of());
      }
      emit(run.job());
      return Result.done();
    }));
  }

  private void onState(Instance.State state) {
    if (lowerCase(state).equals(r.text("block"))) {
      announce(r.number("id"), null, null, Map.of()).join();
    } else {
      emit(lowerCase(state));
    }
  }

  private void runBound() throws Exception {
    try {
      c.instance().boundExecutor().submit(() -> {
        try {
          return announce(r.number("target"), null, null, Map.of()).get();
        } catch (InterruptedException e) {
          if (r.flag("until_stop")) {
            return null;
          }
          throw e;
        }
      }).get();
    } catch (RejectedExecutionException e) {
      throw (CoterieException) e.getCause();
    }
  }

  private Result handleEntry(WorkQueue.Work work) throws Exception {
    if (r.has("block_ms")) {
      emit(work.message());
      Thread.sleep(r.number("block_ms"));
      return Result.done();
    }
    return handle(work.stop(), work, Map.of("message", work.message(),
        "hex", HexFormat.of().formatHex(work.bytes()), "traceparent", orNull(work.traceparent()),
        "attempt", work.entry().attempt(), "fence", Long.toUnsignedString(work.entry().fence())));
  }

  private Result handle(Signal stop, WorkQueue.Work delivery, Map<String, Object> fields)
      throws Exception {
    var finished = announce(r.number("id"), stop, delivery, fields);
    var end = r.flag("ignore_stop") ? finished.join() : finished.get();
    return switch (end.text("outcome")) {
      case "retry" -> Result.retry(end.text("reason"), Duration.ofMillis(1));
      case "reject" -> Result.reject(end.text("reason"));
      case "requeue" -> Result.requeue();
      case "postpone" ->
          Result.postpone(Duration.ofSeconds(end.number("delay")), end.text("reason"));
      case "throw" -> throw new Exception(end.text("reason"), causeOf(end));
      case "partial" -> Result.partial(end.number("last"));
      default -> end.has("result") ? Result.done(end.text("result")) : Result.done();
    };
  }

  private static Exception causeOf(Json end) throws InterruptedException {
    try {
      if (end.has("client")) {
        ((Coterie) OBJECTS.get(end.number("client"))).lock(end.text("lock"));
      }
      return new Exception(end.text("cause"));
    } catch (CoterieException e) {
      return e;
    }
  }

  /** Sends a work item on this stream, and returns the request that will finish it. */
  private static CompletableFuture<Json> announce(long stream, Signal stop, WorkQueue.Work delivery,
      Map<String, Object> fields) {
    var work = new Work(stop, delivery, new CompletableFuture<>());
    long id = LAST_WORK_ID.decrementAndGet();
    OBJECTS.put(id, work);
    var event = new HashMap<>(fields);
    event.put("object", id);
    send(Map.of("stream", stream, "event", event));
    return work.end();
  }

  private Object keep(Object value) {
    long id = r.number("id");
    OBJECTS.put(id, value);
    if (value instanceof Subscription stream) {
      stream.ended().onSet(() -> stream.failure().ifPresent(e -> sendError("stream", e)));
    }
    return value instanceof Hold hold
        ? Map.of("object", id, "fence", Long.toUnsignedString(hold.fence())) : Map.of("object", id);
  }

  private Coterie.Builder startOptions() {
    var builder = Coterie.builder().addresses(r.texts("addresses").toArray(String[]::new))
        .startInBackground(r.flag("start_offline"));
    r.optionalText("application").ifPresent(builder::application);
    r.optionalText("instance").ifPresent(builder::instance);
    seconds("timeout").ifPresent(builder::timeout);
    seconds("session_ttl").ifPresent(builder::sessionTtl);
    return builder;
  }

  private Hold guard() {
    return (Hold) OBJECTS.get(r.number("guard"));
  }

  private Optional<WorkQueue.Work> delivery(String field) {
    return r.optionalText(field).map(id -> ((Work) OBJECTS.get(Long.valueOf(id))).delivery());
  }

  private void forEachPair(String field, BiConsumer<String, String> action) {
    for (var element : r.list(field)) {
      var pair = (List<?>) element;
      action.accept((String) pair.get(0), (String) pair.get(1));
    }
  }

  private Optional<Duration> seconds(String field) {
    return r.has(field) ? Optional.of(Duration.ofSeconds(r.number(field))) : Optional.empty();
  }

  private void emit(Object event) {
    send(Map.of("stream", r.number("id"), "event", event));
  }

  private static synchronized void send(Map<String, Object> line) {
    System.out.writeBytes(bytes(Json.write(line) + "\n"));
    System.out.flush();
  }

  private static Object describe(ValueEvent event) {
    return switch (event.kind()) {
      case VALUE, PUT -> List.of("put", event.key(), event.text());
      case REMOVED -> List.of("removed", event.key());
      default -> List.of(lowerCase(event.kind()));
    };
  }

  private static Object describe(List<InstanceInfo> instances) {
    return instances.stream().map(one -> Map.of("session", one.session(),
        "instance", one.instance(), "address", one.address(), "tags", one.tags(),
        "state", one.state(), "locks", one.locks(), "queues", one.queues(),
        "runners", one.runners())).toList();
  }

  private static Object describe(EntryStatus status) {
    return Map.of("state", lowerCase(status.state()), "stopping", status.stopping(),
        "attempt", status.entry().attempt(), "progress", orNull(status.progress()),
        "worker", orNull(status.worker()),
        "error", orNull(status.entry().error()), "result", status.result().orElse(""),
        "failure", orNull(status.failure().map(Driver::describe)),
        "history", status.history().stream().map(one -> Map.of("attempt", one.attempt(),
            "outcome", one.outcome(), "worker", orNull(one.worker()), "error", orNull(one.error()),
            "failure", orNull(one.failure().map(Driver::describe)))).toList());
  }

  private static Object describe(EntryFailure failure) {
    return Map.of("type", failure.type(), "message", failure.message(), "stack", failure.stack(),
        "causes", failure.causes().stream().map(Driver::describe).toList());
  }

  private static Object describe(Plugins all) {
    return Map.of("plugins", all.plugins(), "silent", all.silent(), "sets", all.sets().stream()
        .map(set -> Map.of("plugins", orNull(set.plugins()), "nodes", set.nodes())).toList());
  }

  private static Object describe(QueueDetails.Controls controls) {
    return Map.of("paused", controls.paused(), "max_concurrency", controls.maxConcurrency(),
        "rate_limit", controls.rateLimit(), "rate_period", controls.ratePeriod().toSeconds(),
        "handler_timeout", controls.handlerTimeout().toSeconds(),
        "result_ttl", controls.resultTtl().toSeconds(), "on_failure", controls.onFailure());
  }

  private static List<String> messages(List<Journal.Entry> entries) {
    return entries.stream().map(Journal.Entry::message).toList();
  }

  private static Object orNull(Optional<?> value) {
    return value.isPresent() ? value.get() : Json.NULL;
  }

  private static String lowerCase(Enum<?> value) {
    return value.name().toLowerCase(Locale.ROOT);
  }

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }
}
