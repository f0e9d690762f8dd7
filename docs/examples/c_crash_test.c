/* A crash test with three embedded nodes. The leader crashes while it processes a queue entry, and another node must
 * receive that entry. See docs/reference/c.md.
 *
 *     cc c_crash_test.c $(pkg-config --cflags --libs coterie) -o c_crash_test
 *     ./c_crash_test "$(mktemp -d)" 127.0.0.1:7401 127.0.0.1:7402 127.0.0.1:7403 */
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>

#include <coterie/coterie.h>

enum { node_count = 3, timeout_ms = 60000 };

static void require(int condition, const char* problem) {
  if (condition) return;
  fprintf(stderr, "%s\n", problem);
  exit(1);
}

static void must(int code) {
  if (code != COTERIE_OK) require(0, coterie_why());
}

static uint64_t number_of(coterie_call* call) {
  must(coterie_call_wait(call));
  const uint64_t number = coterie_call_number(call);
  coterie_call_free(call);
  return number;
}

/* All nodes get the same seeds, so they form the cluster together and are voters from the start. */
static coterie_node* start_node(const char* directory, int index, char* const addresses[node_count]) {
  char name[16], data[4096], seeds[256];
  snprintf(name, sizeof name, "node%d", index);
  snprintf(data, sizeof data, "%s/%s", directory, name);
  snprintf(seeds, sizeof seeds, "%s,%s,%s", addresses[0], addresses[1], addresses[2]);
  coterie_options* options = coterie_options_new();
  must(coterie_options_set(options, "name", name));
  must(coterie_options_set(options, "data", data));
  must(coterie_options_set(options, "bind", addresses[index]));
  must(coterie_options_set(options, "seeds", seeds));
  must(coterie_options_set(options, "session-ttl", "2s"));
  must(coterie_options_set(options, "call-timeout", "60s"));
  coterie_node* node = nullptr;
  must(coterie_node_start(options, &node));
  coterie_options_free(options);
  return node;
}

static int is_leader(coterie_node* node) {
  coterie_call* call = coterie_node_members(node);
  must(coterie_call_wait(call));
  int leads = 0;
  for (size_t i = 0; i < coterie_call_count(call); ++i) {
    const coterie_member* member = coterie_call_member(call, i);
    if (member->is_self) leads = member->is_leader;
  }
  coterie_call_free(call);
  return leads;
}

static int never_finish(void* received, const coterie_item*, const coterie_stop* stop, char*) {
  sem_post(received);
  coterie_stop_requested(stop, timeout_ms);
  return COTERIE_RETRY;
}

static int finish(void* received, const coterie_item*, const coterie_stop*, char*) {
  sem_post(received);
  return COTERIE_DONE;
}

int main(int argc, char** argv) {
  require(argc == 2 + node_count, "usage: c_crash_test EMPTY_DIRECTORY ADDRESS ADDRESS ADDRESS");
  coterie_node* nodes[node_count];
  for (int i = 0; i < node_count; ++i) nodes[i] = start_node(argv[1], i, argv + 2);
  int leader = 0;
  for (int i = 0; i < node_count; ++i) {
    require(number_of(coterie_node_wait_ready(nodes[i], timeout_ms)) == 1, "a node is not ready");
    if (is_leader(nodes[i])) leader = i;
  }
  coterie_node* const victim = nodes[leader];
  coterie_node* const survivor = nodes[(leader + 1) % node_count];

  sem_t started, finished;
  sem_init(&started, 0, 0);
  sem_init(&finished, 0, 0);
  coterie_subscription *first_worker = nullptr, *second_worker = nullptr;
  must(coterie_queue_work(victim, "mail", 1, never_finish, &started, &first_worker));
  number_of(coterie_queue_add(victim, "mail", "welcome", "ann", 3, nullptr, nullptr, 0));
  sem_wait(&started);

  must(coterie_node_stop(victim, 0)); /* Without time to hand anything over, this is a crash to the others. */
  must(coterie_queue_work(survivor, "mail", 1, finish, &finished, &second_worker));
  sem_wait(&finished);
  puts("another node received the entry");

  coterie_subscription_free(first_worker);
  coterie_subscription_free(second_worker);
  for (int i = 0; i < node_count; ++i) must(coterie_node_stop(nodes[i], 0));
  for (int i = 0; i < node_count; ++i) must(coterie_node_close(nodes[i]));
  return 0;
}
