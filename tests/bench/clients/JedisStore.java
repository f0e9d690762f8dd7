import java.net.URI;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.stream.Stream;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.Pipeline;
import redis.clients.jedis.Response;
import redis.clients.jedis.StreamEntryID;
import redis.clients.jedis.params.SetParams;
import redis.clients.jedis.params.XReadGroupParams;
import redis.clients.jedis.resps.StreamEntry;

/**
 * The Redis side of the Java benchmark. Each thread has its own connection, which is cheaper than a
 * pool. The queue is a stream with a consumer group, in which each thread is one consumer.
 */
final class JedisStore implements Driver.Store {
  private static final int TIMEOUT_MS = 30_000;
  private static final String GROUP = "workers";
  private static final Map<String, String> ENTRY = Map.of("message", Driver.VALUE);

  private final List<Jedis> connections;
  private final String prefix;
  private final int replicas;
  private final String unlockScript;

  JedisStore(String address, String prefix, int threads, int replicas) {
    this.prefix = prefix;
    this.replicas = replicas;
    connections =
        Stream.generate(() -> new Jedis(URI.create(address), TIMEOUT_MS)).limit(threads).toList();
    connections.get(0).xgroupCreate(prefix, GROUP, new StreamEntryID(), true);
    unlockScript = connections.get(0).scriptLoad(
        "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1]) or 0");
  }

  @Override
  public String get(int thread) {
    return connections.get(thread).get(prefix + thread);
  }

  @Override
  public void put(int thread) {
    write(thread, pipeline -> pipeline.set(prefix + thread, Driver.VALUE));
  }

  @Override
  public void lockAndUnlock(int thread) {
    var key = prefix + thread;
    var owner = Long.toHexString(ThreadLocalRandom.current().nextLong());
    write(thread, pipeline -> pipeline.set(key, owner, new SetParams().nx().px(TIMEOUT_MS)));
    var released = write(thread, pipeline -> pipeline.evalsha(unlockScript, 1, key, owner));
    Driver.verify(released.equals(1L), "a lock was not held");
  }

  @Override
  public void add(int thread) {
    write(thread, pipeline -> pipeline.xadd(prefix, StreamEntryID.NEW_ENTRY, ENTRY));
  }

  @Override
  public void fill(int count) {
    write(0, pipeline -> Stream
        .generate(() -> pipeline.xadd(prefix, StreamEntryID.NEW_ENTRY, ENTRY)).limit(count)
        .toList().get(0));
  }

  @Override
  public void work(int count, int threads, BiConsumer<Object, String> handler) throws Exception {
    Driver.inParallel(threads, thread -> {
      for (var entry = next(thread, null); entry != null; entry = next(thread, entry.getID())) {
        handler.accept(entry.getID(), entry.getFields().get("message"));
      }
    });
  }

  @Override
  public long backlog() {
    return connections.get(0).xlen(prefix);
  }

  @Override
  public void close() {
    connections.get(0).del(prefix);
    connections.forEach(Jedis::close);
  }

  /** Acknowledges an entry and takes the next in one round trip. Returns null at the end. */
  private StreamEntry next(int thread, StreamEntryID finished) {
    var streams = write(thread, pipeline -> {
      if (finished != null) {
        pipeline.xack(prefix, GROUP, finished);
        pipeline.xdel(prefix, finished);
      }
      return pipeline.xreadGroup(GROUP, "consumer" + thread, new XReadGroupParams().count(1),
          Map.of(prefix, StreamEntryID.UNRECEIVED_ENTRY));
    });
    return streams == null ? null : streams.get(0).getValue().get(0);
  }

  /** Sends the commands and waits for the replicas in one round trip. */
  private <T> T write(int thread, Function<Pipeline, Response<T>> commands) {
    var pipeline = connections.get(thread).pipelined();
    var response = commands.apply(pipeline);
    var acknowledged = replicas == 0 ? null : pipeline.waitReplicas(replicas, TIMEOUT_MS);
    pipeline.sync();
    Driver.verify(replicas == 0 || acknowledged.get() >= replicas, "a replica did not acknowledge");
    return response.get();
  }
}
