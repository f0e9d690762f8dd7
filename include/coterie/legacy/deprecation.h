/* The macros that mark superseded types and functions. They cause warnings only if the application defines
 * COTERIE_WARN_DEPRECATED. This file is valid C and C++, and depends on nothing. See docs/reference/aliases.md. */
#ifndef COTERIE_LEGACY_DEPRECATION_H
#define COTERIE_LEGACY_DEPRECATION_H

#ifdef COTERIE_WARN_DEPRECATED

#ifdef __cplusplus
#define COTERIE_DEPRECATED(advice) [[deprecated(advice)]]
#else
#define COTERIE_DEPRECATED(advice) __attribute__((deprecated(advice)))
#endif
/* These enclose the headers that implement a standard form with a superseded one. */
#define COTERIE_BEGIN_LEGACY_USE \
  _Pragma("GCC diagnostic push") _Pragma("GCC diagnostic ignored \"-Wdeprecated-declarations\"")
#define COTERIE_END_LEGACY_USE _Pragma("GCC diagnostic pop")

#else

#define COTERIE_DEPRECATED(advice)
#define COTERIE_BEGIN_LEGACY_USE
#define COTERIE_END_LEGACY_USE

#endif

/* Marks a struct whose standard name is an alias. Clang would also warn about that alias. */
#ifdef __clang__
#define COTERIE_DEPRECATED_NAME(advice)
#else
#define COTERIE_DEPRECATED_NAME(advice) COTERIE_DEPRECATED(advice)
#endif

#endif
