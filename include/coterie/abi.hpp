// Rejects compiler settings that are incompatible with the library's ABI. With such settings, the application and the
// library would disagree about the layout of structs. Every public C++ header includes this file.
#pragma once

#if __cplusplus < 202002L
#error "libcoterie needs C++20: compile with -std=c++20 or later"
#include "coterie/needs C++20"  // This missing file stops the compiler before it prints hundreds of errors.
#endif

#include <version>

#if defined(_GLIBCXX_DEBUG) && !defined(COTERIE_DEBUG_CONTAINERS)
#error \
    "libcoterie can't be used with -D_GLIBCXX_DEBUG: use -D_GLIBCXX_ASSERTIONS instead. \
If the library itself was built with -D_GLIBCXX_DEBUG, add -DCOTERIE_DEBUG_CONTAINERS"
#endif
#if defined(_GLIBCXX_USE_CXX11_ABI) && !_GLIBCXX_USE_CXX11_ABI
#error "libcoterie can't be used with -D_GLIBCXX_USE_CXX11_ABI=0: remove this option"
#endif
#if defined(_LIBCPP_VERSION)
#error "libcoterie needs libstdc++: compile without -stdlib=libc++"
#endif
// Earlier versions wait for a std::stop_callback in another way, so destroying one could hang.
#if defined(_GLIBCXX_RELEASE) && _GLIBCXX_RELEASE < 16
#error "libcoterie needs libstdc++ 16 or later: compile with GCC 16"
#endif
