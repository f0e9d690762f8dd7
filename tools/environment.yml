# The compiler and libraries for building coterie on any Linux distribution (docs/how-to/install.md).
name: coterie
channels:
  - conda-forge
  - nodefaults
dependencies:
  - gxx_linux-64
  - sysroot_linux-64=2.28 # the oldest glibc that the programs run on
  - binutils
  - patchelf
  - meson
  - ninja
  - pkg-config
  - cmake # Meson finds some libraries through their CMake files
  - asio
  - capnproto
  - catch2
  - cli11
  - cpp-expected
  - fmt
  - libboost-headers
  - nlohmann_json
  - openssl
  - prometheus-cpp
  - rocksdb
  - tomlplusplus
  - xxhash
