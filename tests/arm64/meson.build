# These compare a cross build with a native one. `tools/test --toolchains` sets NATIVE_BUILD and EMULATOR.
if meson.is_cross_build() and is_variable('coterie_command')
  test('arm64_mixed_cluster', files('mixed_cluster.py'), args: [coterie_command, libcoterie, cpp.cmd_array()], suite: 'arm64', timeout: 300)
  test('arm64_same_seeds', files('same_seeds.py'), args: sim, suite: 'arm64', timeout: 300)
endif
