# The compiler and libraries for building coterie on any Linux distribution (docs/how-to/install.md).
# Major versions are pinned, so that a new release of a library cannot break the build.
name: coterie
channels:
  - conda-forge
  - nodefaults
dependencies:
  - gxx=16
  - binutils
  - patchelf
  - meson=1
  - ninja
  - pkg-config
  - cmake=4 # Meson finds some libraries through their CMake files
  - asio=1
  - capnproto=1
  - catch2=3
  - cli11=2
  - cpp-expected=1
  - fmt=12
  - jemalloc=5
  - libboost-headers=1
  - nlohmann_json=3
  - openssl=3
  - prometheus-cpp=1
  - rocksdb=11
  - tomlplusplus=3
  - xxhash=0.8
