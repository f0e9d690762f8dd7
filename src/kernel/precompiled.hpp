// Unmerged builds precompile this for the kernel, the services and the node. No file includes it.
#include "kernel/kernel.hpp"
