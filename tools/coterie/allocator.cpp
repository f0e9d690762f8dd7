// How the command allocates when it is linked with jemalloc, which suits threads that hand memory to one another. A
// host that embeds a node chooses for itself.
#include <jemalloc/jemalloc.h>

/// Read by jemalloc before main. A page that is new to the process costs a fault. So what is not used goes back to the
/// system after a minute: a flush of the store gives back what is wanted again within seconds. And free memory is used
/// again however much larger it is than what is asked for: by default a piece is left alone when it is 64 times as
/// large, which is what entries become that are cut off a log at once.
const char* malloc_conf = "dirty_decay_ms:60000,muzzy_decay_ms:0,lg_extent_max_active_fit:20";
