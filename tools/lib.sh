# For tools/up and tools/test: packages, configuring and building, told in one line a step. Everything else that the steps
# print goes to a log file, whose end is shown when a step fails. Knows nothing of what is built.
# shellcheck shell=bash
set -euo pipefail
shopt -s lastpipe

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
build=$root/build
log=$build/${0##*/}.log
# shellcheck disable=SC2034
releases=$root/tests/released/versions.txt # VERSION COMMIT on each line, oldest first
mkdir -p "$build"
: >"$log"

# Meson uses ccache if it is installed. With relative paths in its keys, all checkouts share the results.
export CCACHE_BASEDIR=$root

# The default Boost of Debian 12 is too old, so it needs the versioned package. Later releases do not have that one.
boost_package=libboost-dev
! grep -qsx VERSION_CODENAME=bookworm /etc/os-release || boost_package=libboost1.81-dev

# Warnings are errors on the platform of CI. Other compilers and libraries have other warnings, which must not stop a
# user's build.
werror=false
! grep -qsx VERSION_CODENAME=bookworm /etc/os-release || [ "$(uname -m)${CXX-}" != x86_64 ] || werror=true
release_options=(-Dbuildtype=release -Doptimization=2 "-Dwerror=$werror")
# The README's two commands create build/ with -O1, which compiles faster. They keep the options of an existing
# directory, because a change recompiles everything.
first_options=()
[ -f "$build/build.ninja" ] || first_options=(-Dbuildtype=release -Doptimization=1 "-Dwerror=$werror")

# The programs and libraries that the tools need, as Debian names them. Debian's own compiler is too old.
command_packages=(meson ninja-build pkg-config capnproto)
library_packages=(libexpected-dev libxxhash-dev libasio-dev libcli11-dev libtomlplusplus-dev nlohmann-json3-dev "$boost_package"
  libcapnp-dev libfmt-dev librocksdb-dev libssl-dev prometheus-cpp-dev libjemalloc-dev)
build_packages=("${command_packages[@]}" "${library_packages[@]}" tzdata)
# Without dpkg-dev, Meson installs to lib64, where Debian does not look.
! command -v apt-get >/dev/null || build_packages+=(dpkg-dev ccache)
test_packages=(catch2 python3)
tidy_packages=(clang-format-22 clang-tidy-22 flake8)
ci_packages=("${tidy_packages[@]}" mypy iproute2 iptables openssl curl git procps)
# The clients' builds need these.
wheel_packages=(python3-pip python3-setuptools python3-wheel)
jar_packages=(libcaffeine-java libspring-context-java junit5)
command -v javac >/dev/null || jar_packages+=(default-jdk-headless)
# Without these some tests are skipped.
more_test_packages=("${wheel_packages[@]}" "${jar_packages[@]}" buildah checkstyle chromium fish
  libfelix-framework-java libh2-java python3-kubernetes python3-yaml zsh libmimalloc-dev libgoogle-perftools-dev mkdocs doxygen
  python3-gevent python3-freezegun python3-gunicorn python3-django python3-pytest python3-venv python3-fastapi python3-uvicorn
  python3-httpx python3-sentry-sdk sudo supervisor golang-go patchelf)
fuzz_packages=(clang-22 libclang-rt-22-dev)

source "$root/tools/toolchain.sh"

human() { # SECONDS
  if (($1 < 100)); then printf '%d s' "$1"; else printf '%d min %d s' $(($1 / 60)) $(($1 % 60)); fi
}

# A step's line: rewritten in place on a terminal, written once elsewhere.
show() { # TEXT STATE
  [ ! -t 1 ] || printf '\r\033[K%-68s %s' "$1" "$2"
}
done_line() { # TEXT START
  [ ! -t 1 ] || printf '\r\033[K'
  printf '%-68s done %10s\n' "$1" "$(human $((SECONDS - $2)))"
}

broken() { # TEXT: what failed, the end of the log, and where the rest is
  [ ! -t 1 ] || printf '\r\033[K'
  printf '%-68s failed\n\n' "$1"
  tail -n 30 "$log"
  printf '\n%s: %s failed: everything it printed is in %s\n' "${0##*/}" "${1%% (*}" "${log#"$root"/}"
  return 1
}

step() { # TEXT COMMAND...
  local text=$1 start=$SECONDS
  shift
  show "$text" ""
  printf '\n== %s\n' "$text" >>"$log"
  if "$@" >>"$log" 2>&1; then done_line "$text" "$start"; else broken "$text"; fi
}

as_root() {
  if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi
}

apt_install() { # PACKAGES...
  as_root env DEBIAN_FRONTEND=noninteractive apt-get update -q &&
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends "$@"
}

missing_packages() { # PACKAGES...: those that are not installed, one a line
  local package
  for package; do
    [ "$(dpkg-query -W -f='${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || printf '%s\n' "$package"
  done
}

has_apt() { command -v apt-get >/dev/null && command -v dpkg-query >/dev/null; }

# Installs what is missing. Without apt it does nothing, and the step that needs a package reports it.
need_packages() { # PACKAGES...
  local missing=()
  has_apt || return 0
  missing_packages "$@" | mapfile -t missing
  [ ${#missing[@]} = 0 ] && return
  if [ "$(id -u)" != 0 ] && ! command -v sudo >/dev/null; then
    printf '%s: cannot install these packages without root or sudo: %s\n' "${0##*/}" "${missing[*]}"
    return 1
  fi
  local names="${missing[*]:0:2}"
  names=${names// /, }
  [ ${#missing[@]} -le 2 ] || names+=", ..."
  step "installing ${#missing[@]} packages ($names)" apt_install "${missing[@]}"
}

# By itself, clang uses the libstdc++ of the distribution's GCC, which may be too old.
clang_options() { printf -- '--gcc-install-dir=%q' "$(dirname "$(${CXX:-c++} -print-libgcc-file-name)")"; }

# Debian's Node.js is too old, so these tools do not install it.
need_node() {
  local needed=26 found
  found=$(node --version 2>/dev/null) || found=missing
  [[ $found =~ ^v([0-9]+) ]] && ((BASH_REMATCH[1] >= needed)) && command -v npm >/dev/null && return
  printf '%s: Node.js %s or later and npm must be on the PATH (node is %s): install them from https://nodejs.org\n' "${0##*/}" $needed "$found" >&2
  return 1
}

# Debian 12 has promtool only in the package of the Prometheus server, whose installation would enable and start that server.
unpack_promtool() (
  folder=$(mktemp -d) && trap 'rm -rf "$folder"' EXIT && cd "$folder" || exit
  apt-get download -q promtool || apt-get download -q prometheus || exit
  dpkg-deb --extract ./*.deb . && install -D usr/bin/promtool "$build/bin/promtool"
)

need_promtool() {
  export PATH=$PATH:$build/bin
  command -v promtool >/dev/null || ! command -v apt-get >/dev/null || step "unpacking promtool" unpack_promtool
}

setup_build() { # DIRECTORY OPTIONS...: new, or again with these options, or from nothing when the old one is of no use
  local dir=$1
  shift
  if [ ! -f "$dir/build.ninja" ]; then
    meson setup "$dir" "$root" "$@"
  elif ! meson setup --reconfigure "$dir" "$root" "$@"; then
    # Wiping must not destroy a working build in vain, nor the toolchain inside it.
    ! has_environment "$dir" && system_has_toolchain "$@" && meson setup --wipe "$dir" "$root" "$@" && return
    echo "An existing build keeps its toolchain. Install what is missing, or delete ${dir##*/} to choose again."
    return 1
  fi
}

configure() { # DIRECTORY OPTIONS...
  local dir=$1
  shift
  step "configuring ${dir##*/}" setup_build "$dir" --wrap-mode=nodownload "$@"
}

# Shows only the elapsed time. Files take from milliseconds to a minute, so their count says little about the remaining time.
compile() { # DIRECTORY WHAT TARGETS...
  local dir=$1 what=$2 start=$SECONDS last=$SECONDS total=0 line jobs was_killed=false
  shift 2
  jobs=$("$root/tools/jobs") || return
  show "building ($what)" ""
  printf '\n== building %s in %s\n' "$what" "$dir" >>"$log"
  if LANGUAGE=C NINJA_STATUS='%f/%t ' ninja -C "$dir" -j "$jobs" "$@" 2>&1 | while IFS= read -r -t 1 line || (($? > 128)); do
    [ -z "$line" ] || printf '%s\n' "$line" >>"$log" # The line is empty after a second without output.
    [[ ! $line =~ ^[0-9]+/([0-9]+)\  ]] || total=${BASH_REMATCH[1]}
    [[ ! $line =~ Killed|terminated\ with\ signal\ 9 ]] || was_killed=true
    show "building ($what, $total files)" "$(human $((SECONDS - start))) so far"
    if [ ! -t 1 ] && ((SECONDS - last >= 30)); then
      last=$SECONDS
      printf 'building (%s, %d files)  %s so far\n' "$what" "$total" "$(human $((SECONDS - start)))"
    fi
  done; then
    if ((total > 0)); then what+=", $total files"; else what+=", nothing new"; fi
    done_line "building ($what)" "$start"
  else
    broken "building ($what)" || [ $was_killed = false ] || cat <<TEXT
A compiler was killed, probably for lack of memory. Each needs up to ${COMPILER_GIB-3} GiB, and the limit was $jobs at once.
Free some memory, or set BUILD_JOBS to a smaller number. The next run continues the build.
TEXT
    return 1
  fi
}
