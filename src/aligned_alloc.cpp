// conda-forge's jemalloc lacks aligned_alloc, so it would be asked to free memory that Asio got from glibc. The library
// keeps this definition to itself.
#include <malloc.h>

extern "C" void* aligned_alloc(size_t alignment, size_t size) noexcept { return memalign(alignment, size); }
