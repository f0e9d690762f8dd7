/* The version of the coterie headers, for C and C++. */
#ifndef COTERIE_VERSION_H
#define COTERIE_VERSION_H

#define COTERIE_VERSION_MAJOR 3
#define COTERIE_VERSION_MINOR 0
#define COTERIE_VERSION_PATCH 0
#define COTERIE_VERSION_STRING "3.0.0"
/* A number that grows with each release, for use in #if. Version 1.2.3 is 10203. */
#define COTERIE_VERSION_NUMBER (COTERIE_VERSION_MAJOR * 10000 + COTERIE_VERSION_MINOR * 100 + COTERIE_VERSION_PATCH)

#endif
