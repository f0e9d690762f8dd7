/* A C program with an embedded node. It counts its starts under a lock and sends an email through a queue.
 * See docs/reference/c.md.
 *
 *     cc c_host.c $(pkg-config --cflags --libs coterie) -o c_host && ./c_host shop-home */
#include <inttypes.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>

#include <coterie/coterie.h>

static void must(int code) {
  if (code == COTERIE_OK) return;
  fprintf(stderr, "%s\n", coterie_why());
  exit(1);
}

static uint64_t number_of(coterie_call* call) {
  must(coterie_call_wait(call));
  const uint64_t number = coterie_call_number(call);
  coterie_call_free(call);
  return number;
}

static int send_mail(void* sent, const coterie_item* entry, const coterie_stop* stop, char* why) {
  if (coterie_stop_requested(stop, 0)) {
    snprintf(why, 1000, "the node stops");
    return COTERIE_RETRY;
  }
  printf("%s: %s\n", entry->name, entry->value);
  sem_post(sent);
  return COTERIE_DONE;
}

int main(int argc, char** argv) {
  coterie_options* options = coterie_options_new();
  must(coterie_options_set(options, "name", "a"));
  must(coterie_options_set(options, "bind", "127.0.0.1:0"));
  must(coterie_options_set(options, "data", argc > 1 ? argv[1] : "shop-home"));
  must(coterie_options_set(options, "bootstrap", "single"));
  coterie_node* node = nullptr;
  must(coterie_node_start(options, &node));
  coterie_options_free(options);
  if (number_of(coterie_node_wait_ready(node, 20000)) == 0) return 1;

  coterie_call* call = coterie_lock(node, "start", 10000);
  must(coterie_call_wait(call));
  coterie_lease* lease = coterie_call_take_lease(call);
  coterie_call_free(call);
  const uint64_t starts = number_of(coterie_kv_add(node, "starts", 1, 0));
  printf("start %" PRIu64 ", with fence %" PRIu64 "\n", starts, coterie_lease_fence(lease));
  coterie_lease_free(lease);

  sem_t sent;
  sem_init(&sent, 0, 0);
  coterie_subscription* worker = nullptr;
  must(coterie_queue_work(node, "shop.mail", 4, send_mail, &sent, &worker));
  number_of(coterie_queue_add(node, "shop.mail", "welcome", "ann", 3, nullptr, nullptr, 0));
  sem_wait(&sent);

  coterie_subscription_free(worker);
  must(coterie_node_close(node));
  return 0;
}
