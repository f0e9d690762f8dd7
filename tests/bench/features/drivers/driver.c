// The driver for the C API, which embeds the node. ../rig.py describes its protocol.
#include <coterie/coterie.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// The parameters of one size. Scenes and subscriptions last until the process is killed.
typedef struct {
  char name[64];
  size_t count, length, tally;
  char *text, *data;
  atomic_size_t arrivals;
  sem_t done;
} scene;

static coterie_node* node;
static coterie_subscription* subscription;

static void require(int code) {
  if (code == COTERIE_OK) return;
  fprintf(stderr, "%s: %s\n", coterie_code_name(code), coterie_why());
  _Exit(1);
}

static void reply(size_t number) { printf("%zu\n", number); }

// Returns a string that is valid until the next call.
static const char* key(const scene* s, size_t index) {
  static char text[128];
  snprintf(text, sizeof text, "%s/%zu", s->name, index);
  return text;
}

static uint64_t number_of(coterie_call* call) {
  require(coterie_call_wait(call));
  const uint64_t number = coterie_call_number(call);
  coterie_call_free(call);
  return number;
}

static size_t items_of(coterie_call* call, size_t length) {
  require(coterie_call_wait(call));
  size_t matches = 0;
  for (size_t i = 0; i < coterie_call_count(call); ++i) matches += coterie_call_item(call, i)->size == length;
  coterie_call_free(call);
  return matches;
}

// Commits a transaction to which `add` has added each operation. C has no other way to add entries in bulk.
static size_t commit(scene* s, int (*add)(coterie_txn*, scene*, size_t)) {
  auto txn = coterie_txn_new();
  for (size_t i = 0; i < s->count; ++i) require(add(txn, s, i));
  const uint64_t applied = number_of(coterie_kv_commit(node, txn));
  coterie_txn_free(txn);
  return applied * s->count;
}

static int put_one(coterie_txn* txn, scene* s, size_t i) {
  return coterie_txn_put(txn, key(s, i), s->text, s->length, 0);
}
static int append_one(coterie_txn* txn, scene* s, size_t) {
  return coterie_txn_append_to_journal(txn, s->name, "", s->text, s->length);
}
static int add_one(coterie_txn* txn, scene* s, size_t) {
  return coterie_txn_add_to_queue(txn, s->name, "", s->text, s->length, nullptr, nullptr, 0, 0);
}

static bool is_last(scene* s) { return ++s->arrivals % s->tally == 0; }
static void on_item(void* user, const coterie_item* item) {
  scene* s = user;
  if (item->size == s->length && is_last(s)) reply(s->tally);
}
static int on_entry(void* user, const coterie_item* item, const coterie_stop*, char*) {
  on_item(user, item);
  return COTERIE_DONE;
}
static int on_run(void* user, const coterie_run*, const coterie_stop*, char*) {
  scene* s = user;
  if (is_last(s)) reply(s->tally);
  return COTERIE_RUN_SUCCESS;
}
static void on_followed(void* user, const coterie_item* item) {
  scene* s = user;
  if (item->size == s->length && is_last(s)) sem_post(&s->done);
}
static void on_gap(void*, uint64_t) { abort(); }
static void on_invalidation(void* user, const coterie_invalidation* invalidation) {
  if (invalidation->scope == COTERIE_CACHE_KEY) sem_post(&((scene*)user)->done);
}

static size_t get(scene* s, size_t i) { return items_of(coterie_kv_get(node, key(s, i * 7919 % s->count)), s->length); }
static size_t put(scene* s, size_t i) {
  return number_of(coterie_kv_put(node, key(s, i * 7919 % s->count), s->data, s->length, 0)) > 0;
}
static size_t transact(scene* s, size_t) { return commit(s, put_one); }
static size_t append(scene* s, size_t) { return commit(s, append_one); }
static size_t add(scene* s, size_t) { return commit(s, add_one); }
static size_t list(scene* s, size_t) { return items_of(coterie_kv_list(node, s->name), s->length); }
static size_t list_jobs(scene* s, size_t) { return items_of(coterie_job_list(node, s->name), strlen(s->name)); }
static size_t lock(scene* s, size_t i) { return number_of(coterie_lock(node, key(s, s->count + i), -1)) > 0; }

static size_t follow(scene* s, size_t) {
  require(coterie_journal_follow(node, s->name, 0, on_followed, on_gap, s, &subscription));
  sem_wait(&s->done);
  coterie_subscription_free(subscription);
  return s->tally;
}

static size_t invalidate(scene* s, size_t) {
  number_of(coterie_cache_invalidate_and_wait(node, key(s, 0), COTERIE_CACHE_KEY, "0", 1, 60'000));
  return sem_wait(&s->done) == 0;
}

static void hold_locks(scene* s) {
  for (size_t i = 0; i < s->count; ++i) require(coterie_call_wait(coterie_lock(node, key(s, i), -1)));
}
static void watch_caches(scene* s) {
  for (size_t i = 0; i < s->count; ++i)
    require(coterie_cache_watch(node, key(s, i), 0, on_invalidation, s, &subscription));
}
static void watch(scene* s) {
  const uint64_t revision = number_of(coterie_kv_put(node, "start", "", 0, 0));
  for (size_t i = 0; i < s->count; ++i) require(coterie_kv_watch(node, s->name, revision, on_item, s, &subscription));
}
static void listen(scene* s) {
  for (size_t i = 0; i < s->count; ++i) require(coterie_listen(node, s->name, on_item, s, &subscription));
}
static void work(scene* s) { require(coterie_queue_work(node, s->name, s->count, on_entry, s, &subscription)); }
static void run_jobs(scene* s) { require(coterie_job_runner(node, s->name, on_run, s, &subscription)); }

static const struct operation {
  const char* name;
  void (*prepare)(scene*);
  size_t (*step)(scene*, size_t number);
} operations[] = {
    {"get", nullptr, get},
    {"put", nullptr, put},
    {"transact", nullptr, transact},
    {"list", nullptr, list},
    {"watch", watch, nullptr},
    {"append", nullptr, append},
    {"follow", nullptr, follow},
    {"add", nullptr, add},
    {"work", work, nullptr},
    {"lock", hold_locks, lock},
    {"invalidate", watch_caches, invalidate},
    {"listen", listen, nullptr},
    {"run_jobs", run_jobs, nullptr},
    {"list_jobs", nullptr, list_jobs},
    {},
};

static scene* read_scene(void) {
  scene* s = calloc(1, sizeof *s);
  if (scanf("%63s %zu %zu %zu", s->name, &s->count, &s->length, &s->tally) != 4) abort();
  s->text = memset(malloc(s->length), 'v', s->length);
  s->data = malloc(s->length);
  for (size_t i = 0; i < s->length; ++i) s->data[i] = (char)rand();
  sem_init(&s->done, 0, 0);
  return s;
}

int main(int argc, char** argv) {
  const struct operation* operation = operations;
  for (; operation->name && (argc == 1 || strcmp(operation->name, argv[1]) != 0); ++operation)
    if (argc == 1) puts(operation->name);
  if (!operation->name) return argc > 1;
  setvbuf(stdout, nullptr, _IOLBF, 0);
  auto options = coterie_options_new();
  require(coterie_options_read_environment(options));
  require(coterie_node_start(options, &node));
  scene* s = nullptr;
  size_t number = 0;
  for (char command[16]; scanf("%15s", command) == 1;) {
    size_t tally = 0, left = 0;
    if (strcmp(command, "prepare") == 0) {
      s = read_scene();
      if (operation->prepare) operation->prepare(s);
    } else if (scanf("%zu", &left) == 1) {
      for (; left > 0; --left) tally += operation->step(s, number++);
    }
    reply(tally);
  }
}
