# Chooses the compiler and the libraries of build/: either the system's, or those of tools/environment.yml. lib.sh includes it.
# shellcheck shell=bash disable=SC2154

oldest_glibc=2.28

# Prints the program that creates environments. If it is a function of the user's shell, only a variable names it.
environment_manager() {
  local name
  for name in micromamba mamba "${MAMBA_EXE-}" conda "${CONDA_EXE-}"; do type -P "$name" && return; done
}

install_from_conda_forge() { # PREFIX PACKAGES...
  "$(environment_manager)" create --yes --prefix "$1" --override-channels --channel conda-forge "${@:2}"
}

has_environment() { [ -f "$1/env/environment.yml" ]; } # BUILD_DIRECTORY

# The copy of environment.yml shows that the environment is complete and current.
create_environment() { # PREFIX
  local packages
  ! cmp -s "$root/tools/environment.yml" "$1/environment.yml" || return 0
  environment_manager >/dev/null || {
    cat <<TEXT
${0##*/}: the compiler and the libraries can come from conda-forge, but that needs micromamba, mamba or conda.
Install micromamba, which needs no root, and run tools/${0##*/} again in a new shell:
    bash <(curl -L https://micro.mamba.pm/install.sh)
TEXT
    return 1
  }
  if [[ $1 == *[[:space:]]* ]]; then
    echo "${0##*/}: conda-forge's compiler does not work in a path with a space: move or rename '$root'."
    return 1
  fi
  rm -rf "$1"
  # The managers differ in how they read the channels of such a file, but not in these arguments.
  sed -n '/^dependencies:/,$s/^  - \([^ ]*\).*/\1/p' "$root/tools/environment.yml" | mapfile -t packages
  # The override selects the compiler's glibc, and keeps out libraries that need a newer one.
  CONDA_OVERRIDE_GLIBC=$oldest_glibc step "installing conda-forge's toolchain (about 300 MB)" \
    install_from_conda_forge "$1" "${packages[@]}" && cp "$root/tools/environment.yml" "$1"
}

# Also sets the options for hardening and for size that conda-forge builds its own packages with.
activate_environment() { # PREFIX
  unset CXX PKG_CONFIG_PATH PREFIX # conda-forge's pkg-config would search the last two.
  CONDA_PREFIX=$(realpath "$1")
  export CONDA_PREFIX PATH=$CONDA_PREFIX/bin:$PATH
  export CXXFLAGS="-D_FORTIFY_SOURCE=2 -fno-plt -ffunction-sections" LDFLAGS=-Wl,--gc-sections
}

system_has_toolchain() { # OPTIONS OF meson setup...
  local trial=$build/trial status=0
  rm -rf "$trial"
  meson setup "$trial" "$root" --wrap-mode=nodownload "$@" >>"$log" 2>&1 || status=$?
  rm -rf "$trial"
  [ $status = 0 ] || echo "${0##*/}: the system's toolchain is incomplete: $(grep -oE 'ERROR: .*|meson: .*' "$log" | tail -n 1)"
  return $status
}

has_compiler() {
  local compiler=${CXX:-c++} version
  $compiler -std=c++20 -fsyntax-only -xc++ "$root/include/coterie/abi.hpp" >>"$log" 2>&1 && return
  version=$($compiler -dumpversion 2>/dev/null) && version="version $version" || version=missing
  echo "${0##*/}: coterie needs GCC 16 or later, but $compiler is $version. If you have that compiler, name it in CXX."
  return 1
}

allow_warnings() {
  first_options=("${first_options[@]/werror=true/werror=false}")
  release_options=("${release_options[@]/werror=true/werror=false}")
}

# An existing build keeps its toolchain. A new one uses the system's if that has the compiler, and Meson finds everything else
# after apt has had its turn.
need_toolchain() { # -Dtests=enabled | -Dtests=disabled
  local env=$build/env packages=("${build_packages[@]}")
  [ "$1" = -Dtests=disabled ] || packages+=("${test_packages[@]}")
  if ! has_environment "$build"; then
    if [ -f "$build/build.ninja" ] || has_compiler; then
      need_packages "${packages[@]}" || allow_warnings
      if [ -f "$build/build.ninja" ] || system_has_toolchain "$1"; then return 0; fi
    fi
    create_environment "$env" || return
  fi
  allow_warnings
  unset CXX PKG_CONFIG_PATH PREFIX CONDA_PREFIX # conda-forge's pkg-config would search the last two instead of $env.
  export PATH=$env/bin:$PATH
  [ -d /usr/share/zoneinfo ] || export TZDIR=${TZDIR-$env/share/zoneinfo}
  # The libraries need a newer libstdc++ than the compiler's own, and so does an application that links with -Lbuild/src.
  export LDFLAGS="-L${env@Q}/lib ${LDFLAGS-}"
  mkdir -p "$build/src" && ln -sf "$env"/lib/lib{stdc++.so{,.6},gcc_s.so.1} "$build/src"
}
