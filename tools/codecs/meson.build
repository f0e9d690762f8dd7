# It runs during the build, so it is compiled for the build machine.
codec_generator = executable('codec_generator', 'generator.cpp',
  dependencies: meson.is_cross_build() ? [dependency('capnp', native: true), dependency('fmt', native: true)] : [capnp_deps, fmt_dep],
  native: meson.is_cross_build(),
  override_options: ['cpp_std=c++20', 'optimization=g'],
)
