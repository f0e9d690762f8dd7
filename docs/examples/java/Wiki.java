package example;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import coterie.AtomicFiles;
import coterie.Cache;
import coterie.CacheSettings;
import coterie.Coterie;
import coterie.CoterieException;
import coterie.IndexFeed;
import coterie.JobConfig;
import coterie.Journal;
import coterie.Result;
import coterie.Subscription;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.function.Consumer;

/** A clustered plugin. All instances share one database, and each has its own search index. */
public final class Wiki implements AutoCloseable {
  private final Coterie cluster;
  private final String databaseUrl;
  private final Journal changes;
  private final Cache<String> pages;
  private final SearchIndex index;
  private final IndexFeed feed;
  private final Subscription runner;
  private final Subscription listener;

  /** Enables the plugin. {@code onEdit} receives the title of each page that anyone edits. */
  public Wiki(Coterie cluster, String databaseUrl, Consumer<String> onEdit) throws SQLException {
    this.cluster = cluster;
    this.databaseUrl = databaseUrl;
    try (var db = DriverManager.getConnection(databaseUrl)) {
      update(db, "create table if not exists page (title varchar(255) primary key, body text)");
      update(db, "create table if not exists outbox (id char(36) primary key, title varchar(255))");
    }
    changes = cluster.journal("wiki.changes");
    pages = cluster.caches().getCache("wiki.pages", this::load,
        new CacheSettings().expireAfterWrite(Duration.ofHours(1)).valueType(String.class));
    index = new SearchIndex(cluster.dataDirectory("caches").resolve("wiki.index"));
    feed = changes.indexFeed(index);
    listener = cluster.messaging().watch("wiki.edits").listen(edit -> onEdit.accept(edit.text()));
    runner = cluster.scheduler().registerJobRunner("wiki.relay", run -> {
      relay();
      return Result.done();
    });
    cluster.scheduler().scheduleJob("wiki.relay",
        JobConfig.forJobRunnerKey("wiki.relay").every(Duration.ofSeconds(10)));
  }

  /** Stores a page. The same transaction records the change in the outbox. */
  public void save(String title, String body) throws SQLException, InterruptedException {
    try (var db = DriverManager.getConnection(databaseUrl)) {
      db.setAutoCommit(false);
      if (update(db, "update page set body = ? where title = ?", body, title) == 0) {
        update(db, "insert into page values (?, ?)", title, body);
      }
      update(db, "insert into outbox values (?, ?)", UUID.randomUUID().toString(), title);
      db.commit();
    }
    // If the rest fails or the process crashes, the job relays the change.
    try {
      pages.remove(title);
      if (cluster.instance().ready()) {
        relay();
      }
    } catch (CoterieException | SQLException e) {
      System.err.println("the change of " + title + " stays in the outbox: " + e);
    }
  }

  /** Moves the outbox to the journal. The lock keeps instances from repeating each other's work. */
  private void relay() throws SQLException, InterruptedException {
    var lock = cluster.lockService().getLockForName("wiki.relay");
    lock.lockInterruptibly();
    try (var db = DriverManager.getConnection(databaseUrl)) {
      var guard = lock.hold().guard();
      for (var row : query(db, "select id, title from outbox").entrySet()) {
        var title = row.getValue();
        // The row's id is the idempotency key, so a crash before the delete adds no second entry.
        changes.append(List.of(new Journal.Item("saved", title)), row.getKey(), guard);
        pages.remove(title);
        cluster.messaging().publish("wiki.edits", title);
        update(db, "delete from outbox where id = ?", row.getKey());
      }
    } finally {
      lock.unlock();
    }
  }

  /** Returns the text of a page, which is empty if the page does not exist. */
  public String read(String title) {
    return pages.get(title);
  }

  /** Returns the titles of the pages that contain the word. */
  public List<String> search(String word) {
    var stored = index.stored;
    return stored.stringPropertyNames().stream()
        .filter(key -> key.startsWith("page:") && stored.getProperty(key).contains(word))
        .map(key -> key.substring("page:".length())).sorted().toList();
  }

  /** Returns whether a load balancer should send requests to this instance. */
  public boolean healthy() {
    var state = feed.progress().state();
    return cluster.instance().ready() && !index.stored.isEmpty()
        && state != IndexFeed.State.REBUILDING && state != IndexFeed.State.RETRYING;
  }

  /** Disables the plugin on this instance. The job stays scheduled for the others. */
  @Override
  public void close() {
    runner.close();
    listener.close();
    feed.close();
    pages.close();
  }

  /** Stands in for a Lucene index, which would store the position in its commit data. */
  private final class SearchIndex implements IndexFeed.Index {
    private final Path file;
    private volatile Properties stored = new Properties();

    SearchIndex(Path file) {
      this.file = file;
    }

    @Override
    public long position() throws IOException {
      var read = new Properties();
      if (Files.exists(file)) {
        read.load(new ByteArrayInputStream(AtomicFiles.atomicRead(file)));
      }
      stored = read;
      return Long.parseLong(read.getProperty("position", "0"));
    }

    // An entry only names a page, so neither repeated nor reordered entries do any harm.
    @Override
    public void add(List<Journal.Entry> entries) throws IOException {
      var next = (Properties) stored.clone();
      entries.forEach(entry -> next.setProperty("page:" + entry.message(), load(entry.message())));
      store(next, entries.get(entries.size() - 1).id());
    }

    // The feed calls this at the first start, after a lost disk, and if entries have expired.
    @Override
    public void rebuild(IndexFeed.Rebuild rebuild) throws IOException, SQLException {
      var next = new Properties();
      try (var db = DriverManager.getConnection(databaseUrl)) {
        query(db, "select title, body from page")
            .forEach((title, body) -> next.setProperty("page:" + title, body));
      }
      store(next, rebuild.position());
    }

    private void store(Properties next, long position) throws IOException {
      next.setProperty("position", Long.toString(position));
      var bytes = new ByteArrayOutputStream();
      next.store(bytes, null);
      AtomicFiles.atomicWrite(file, bytes.toByteArray());
      stored = next;
    }
  }

  /** Runs the plugin in a web server. The arguments are a JDBC URL, a host and a port. */
  public static void main(String[] arguments) throws IOException, SQLException {
    var server =
        HttpServer.create(new InetSocketAddress(arguments[1], Integer.parseInt(arguments[2])), 0);
    var cluster = Coterie.node().client(Coterie.builder().startInBackground(true)).start();
    // The server's threads never end, so only close() lets the node announce a graceful stop.
    Runtime.getRuntime().addShutdownHook(new Thread(cluster::close));
    var wiki = new Wiki(cluster, arguments[0], title -> System.out.println("edited " + title));
    server.createContext("/health", http -> reply(http, wiki.healthy() ? 200 : 503, ""));
    server.createContext("/", wiki::serve);
    server.setExecutor(Executors.newFixedThreadPool(16));
    server.start();
  }

  private void serve(HttpExchange http) throws IOException {
    var title = http.getRequestURI().getPath().substring(1);
    var word = http.getRequestURI().getQuery();
    try {
      if (http.getRequestMethod().equals("PUT")) {
        save(title, new String(http.getRequestBody().readAllBytes(), StandardCharsets.UTF_8));
        reply(http, 200, "saved");
      } else {
        reply(http, 200, word == null ? read(title) : search(word).toString());
      }
    } catch (SQLException | InterruptedException e) {
      reply(http, 500, e.toString());
    }
  }

  private static void reply(HttpExchange http, int status, String text) throws IOException {
    try (http) {
      http.sendResponseHeaders(status, 0);
      http.getResponseBody().write((text + "\n").getBytes(StandardCharsets.UTF_8));
    }
  }

  private String load(String title) {
    try (var db = DriverManager.getConnection(databaseUrl)) {
      return query(db, "select title, body from page where title = ?", title)
          .getOrDefault(title, "");
    } catch (SQLException e) {
      throw new IllegalStateException("cannot load the page " + title, e);
    }
  }

  private static int update(Connection db, String sql, String... values) throws SQLException {
    try (var statement = prepare(db, sql, values)) {
      return statement.executeUpdate();
    }
  }

  /** Returns a map from the result's first column to its second. */
  private static Map<String, String> query(Connection db, String sql, String... values)
      throws SQLException {
    var result = new HashMap<String, String>();
    try (var statement = prepare(db, sql, values); var rows = statement.executeQuery()) {
      while (rows.next()) {
        result.put(rows.getString(1), rows.getString(2));
      }
    }
    return result;
  }

  private static PreparedStatement prepare(Connection db, String sql, String... values)
      throws SQLException {
    var statement = db.prepareStatement(sql);
    for (int i = 0; i < values.length; i++) {
      statement.setString(i + 1, values[i]);
    }
    return statement;
  }
}
