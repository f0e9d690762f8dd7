/* A price list in C that runs as any number of instances. Each one embeds a node, logs the cluster's membership, keeps
 * an index and a cache of the prices, and takes its turn at a cluster job. The key-value store is the service's
 * database. See docs/reference/c.md.
 *
 *     cc c_service.c $(pkg-config --cflags --libs coterie) -o c_service
 *     COTERIE_NODE_DATA=shop-data COTERIE_NODE_BIND=127.0.0.1:7400 COTERIE_NODE_BOOTSTRAP=single ./c_service shop.index
 *
 * It answers each line of its input with one line, and stops at the end of its input:
 *
 *     set PRODUCT PRICE    Changes a price. After an error, repeat the command until it succeeds.
 *     get PRODUCT          Looks up a price through the cache.
 *     list                 Prints the local index.
 *     retain MILLISECONDS  Sets how long an instance can be absent without having to rebuild its index. */
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <coterie/coterie.h>

#define PRICES "shop.prices" /* The name of the journal and the cache. */
#define KEY_PREFIX "price/"

static coterie_node* node;

static void must(int code) {
  if (code == COTERIE_OK) return;
  fprintf(stderr, "%s: %s\n", coterie_code_name(code), coterie_why());
  exit(1);
}

static int finish(coterie_call* call) {
  const int code = coterie_call_wait(call);
  coterie_call_free(call);
  return code;
}

/* ---- A table of prices, which serves as both the index and the cache */

enum { max_products = 256, text_size = 32 };
typedef struct product {
  char name[text_size], price[text_size];
} product;
typedef struct table {
  uint64_t position;
  size_t count;
  product rows[max_products];
} table;

static product* find(table* t, const char* name) {
  for (size_t i = 0; i < t->count; ++i)
    if (strcmp(t->rows[i].name, name) == 0) return &t->rows[i];
  return nullptr;
}

/* Returns 0, or ENOSPC if the table is full. */
static int store(table* t, const char* name, const char* price) {
  product* p = find(t, name);
  if (p == nullptr && t->count == max_products) return ENOSPC;
  if (p == nullptr) p = &t->rows[t->count++];
  snprintf(p->name, text_size, "%s", name);
  snprintf(p->price, text_size, "%s", price);
  return 0;
}

/* ---- The index: one file that holds the table together with its position */

static const char* index_path;

static void load_index(table* t) {
  FILE* file = fopen(index_path, "rb");
  if (file == nullptr || fread(t, sizeof *t, 1, file) != 1) memset(t, 0, sizeof *t);
  if (file != nullptr) fclose(file);
}

/* Replaces the file atomically, unless `error` is already set. Returns what a callback of the feed must return. */
static int save_index(const table* t, int error, char* why) {
  char part[4096];
  snprintf(part, sizeof part, "%s.part", index_path);
  FILE* file = error == 0 ? fopen(part, "wb") : nullptr;
  if (error == 0 && (file == nullptr || fwrite(t, sizeof *t, 1, file) != 1 || fflush(file) != 0 ||
                     fsync(fileno(file)) != 0 || rename(part, index_path) != 0))
    error = errno;
  if (file != nullptr) fclose(file);
  if (error != 0) snprintf(why, 1000, "%.900s cannot be updated: %s", index_path, strerror(error));
  return error;
}

static int index_position(void*, uint64_t* position, char*) {
  table t;
  load_index(&t);
  *position = t.position;
  return 0;
}

static int index_add(void*, const coterie_entry* entries, size_t count, char* why) {
  table t;
  load_index(&t);
  int error = 0;
  for (size_t i = 0; i < count && error == 0; ++i) error = store(&t, entries[i].type, entries[i].message);
  t.position = entries[count - 1].id;
  return save_index(&t, error, why);
}

static int index_rebuild(void*, uint64_t position, const coterie_stop* stop, char* why) {
  fputs("rebuilding the index\n", stderr);
  table t = {.position = position};
  coterie_kv_pages* pages;
  int code = coterie_kv_pages_new(node, KEY_PREFIX, 100, &pages), error = 0;
  for (size_t count = 1; count > 0 && code == COTERIE_OK && error == 0;) {
    coterie_call* page = coterie_kv_pages_next(pages);
    code = coterie_call_wait(page);
    count = coterie_call_count(page);
    for (size_t i = 0; i < count && error == 0; ++i) {
      const coterie_item* item = coterie_call_item(page, i);
      error = store(&t, item->name + strlen(KEY_PREFIX), item->value);
    }
    coterie_call_free(page);
    if (coterie_stop_requested(stop, 0)) error = ECANCELED;
  }
  coterie_kv_pages_free(pages);
  if (code == COTERIE_OK) return save_index(&t, error, why);
  snprintf(why, 1000, "%s", coterie_why());
  return code;
}

/* ---- The cache */

static pthread_mutex_t cache_mutex = PTHREAD_MUTEX_INITIALIZER;
static table cache;
static coterie_subscription* invalidations;
static uint64_t invalidation_count;

/* Discards one product, or all of them if `name` is null. */
static void discard(const char* name) {
  pthread_mutex_lock(&cache_mutex);
  ++invalidation_count;
  product* p = name != nullptr ? find(&cache, name) : nullptr;
  if (name == nullptr) cache.count = 0;
  if (p != nullptr) *p = cache.rows[--cache.count];
  pthread_mutex_unlock(&cache_mutex);
}

static void on_invalidation(void*, const coterie_invalidation* event) {
  discard(event->scope == COTERIE_CACHE_KEY ? event->name : nullptr);
}

/* ---- Commands */

static int get_price(const char* name, const char* key) {
  pthread_mutex_lock(&cache_mutex);
  const product* hit = coterie_cache_is_fresh(invalidations) ? find(&cache, name) : nullptr;
  const product cached = hit != nullptr ? *hit : (product){"", ""};
  const uint64_t count_before_load = invalidation_count;
  pthread_mutex_unlock(&cache_mutex);
  if (hit != nullptr) {
    printf("%s (cached)\n", cached.price);
    return COTERIE_OK;
  }

  coterie_call* call = coterie_kv_get(node, key);
  const int code = coterie_call_wait(call);
  if (code == COTERIE_OK) {
    const char* price = coterie_call_count(call) == 1 ? coterie_call_item(call, 0)->value : "none";
    pthread_mutex_lock(&cache_mutex);
    /* An invalidation during the load may concern the value that was just read. */
    if (invalidation_count == count_before_load) store(&cache, name, price);
    pthread_mutex_unlock(&cache_mutex);
    puts(price);
  }
  coterie_call_free(call);
  return code;
}

/* One commit changes the price and appends its journal entry, so no crash can hide a change from the indexes. */
static int set_price(const char* name, const char* key, const char* price) {
  coterie_txn* txn = coterie_txn_new();
  coterie_txn_put(txn, key, price, strlen(price), 0);
  coterie_txn_append_to_journal(txn, PRICES, name, price, strlen(price));
  int code = finish(coterie_kv_commit(node, txn));
  coterie_txn_free(txn);
  discard(name); /* The next `get` must not depend on when this instance receives the invalidation. */
  if (code == COTERIE_OK) code = coterie_cache_invalidate(node, PRICES, COTERIE_CACHE_KEY, name, strlen(name));
  if (code == COTERIE_OK) puts("ok");
  return code;
}

static int list_prices() {
  table t;
  load_index(&t);
  for (size_t i = 0; i < t.count; ++i) printf("%s=%s ", t.rows[i].name, t.rows[i].price);
  puts("");
  return COTERIE_OK;
}

static int set_retention(const char* milliseconds) {
  const int code = finish(coterie_journal_set_retention(node, PRICES, strtoll(milliseconds, nullptr, 10)));
  if (code == COTERIE_OK) puts("ok");
  return code;
}

static void answer(const char* line) {
  char verb[text_size] = "", name[text_size] = "", price[text_size] = "", key[2 * text_size];
  const int words = sscanf(line, "%31s %31s %31s", verb, name, price);
  snprintf(key, sizeof key, KEY_PREFIX "%s", name);
  int code = COTERIE_OK;
  if (words == 3 && strcmp(verb, "set") == 0)
    code = set_price(name, key, price);
  else if (words == 2 && strcmp(verb, "get") == 0)
    code = get_price(name, key);
  else if (words == 1 && strcmp(verb, "list") == 0)
    code = list_prices();
  else if (words == 2 && strcmp(verb, "retain") == 0)
    code = set_retention(name);
  else
    puts("error: use set PRODUCT PRICE, get PRODUCT, list or retain MILLISECONDS");
  if (code != COTERIE_OK) printf("error: %s: %s\n", coterie_code_name(code), coterie_why());
}

/* ---- The cluster job, the members and the node's state */

/* One instance of the cluster runs this for each scheduled time. */
static int report(void*, const coterie_run* run, const coterie_stop*, char* message) {
  table t;
  load_index(&t);
  char line[64];
  snprintf(line, sizeof line, "%" PRId64 ": %zu products", run->scheduled, t.count);
  if (finish(coterie_journal_append(node, "shop.reports", "count", line, strlen(line), nullptr)) == COTERIE_OK)
    return COTERIE_RUN_SUCCESS;
  snprintf(message, 256, "%s", coterie_why());
  return COTERIE_RUN_FAILED;
}

static void on_members(void*, int event, const coterie_member* const* members, size_t count) {
  const char* what = event == COTERIE_MEMBER_SNAPSHOT    ? "is known"
                     : event == COTERIE_MEMBER_JOINED    ? "has joined"
                     : event == COTERIE_MEMBER_LEFT      ? "has left"
                     : event == COTERIE_MEMBER_FAILED    ? "has failed"
                     : event == COTERIE_MEMBER_RECOVERED ? "has recovered"
                                                         : nullptr;
  for (size_t i = 0; i < count && what != nullptr; ++i) fprintf(stderr, "member %s %s\n", members[i]->name, what);
}

/* Without its node, the instance would serve a stale index forever. It exits, so that a supervisor restarts it. */
static void on_state(void*, int state) {
  if (state != COTERIE_NODE_STOPPED && state != COTERIE_NODE_LEFT && state != COTERIE_NODE_FAILED) return;
  fprintf(stderr, "the node has ended (%s): %s\n", coterie_node_state_name(state), coterie_node_end_reason(node));
  _Exit(1);
}

/* Every instance schedules the job, which updates an existing one. This also waits until the cluster has a quorum. */
static void schedule_report() {
  coterie_job* job = coterie_job_new();
  must(coterie_job_text(job, "runner", "report"));
  must(coterie_job_number(job, "every", 1000));
  while (finish(coterie_job_schedule(node, "shop.report", job, COTERIE_JOB_UPDATE)) != COTERIE_OK) {
    fprintf(stderr, "waiting for the cluster: %s\n", coterie_why());
    sleep(1);
  }
  coterie_job_free(job);
}

int main(int argc, char** argv) {
  index_path = argc > 1 ? argv[1] : "shop.index";
  setvbuf(stdout, nullptr, _IOLBF, 0);
  coterie_options* options = coterie_options_new();
  must(coterie_options_read_environment(options));
  must(coterie_node_start(options, &node));
  coterie_options_free(options);

  coterie_subscription *states, *members, *runner;
  must(coterie_node_watch_state(node, on_state, nullptr, &states));
  must(coterie_node_watch_members(node, on_members, nullptr, &members));
  must(coterie_cache_watch(node, PRICES, 0, on_invalidation, nullptr, &invalidations));
  must(coterie_job_runner(node, "report", report, nullptr, &runner));
  const coterie_index index = {.position = index_position, .add = index_add, .rebuild = index_rebuild};
  coterie_index_feed* feed;
  must(coterie_index_feed_start(node, PRICES, &index, nullptr, &feed));
  must(finish(coterie_node_wait_ready(node, 60000)));
  schedule_report();
  if (coterie_index_feed_wait_current(feed, 30000) != COTERIE_OK)
    fprintf(stderr, "starting with an index that may be stale: %s\n", coterie_why());

  for (char line[256]; fgets(line, sizeof line, stdin) != nullptr;) answer(line);

  coterie_subscription_free(states); /* From here on, the end of the node is expected. */
  must(coterie_node_stop(node, 10000));
  coterie_index_feed_free(feed);
  coterie_subscription_free(runner);
  coterie_subscription_free(invalidations);
  coterie_subscription_free(members);
  must(coterie_node_close(node));
  return 0;
}
