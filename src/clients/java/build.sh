#!/bin/sh
# Builds the jars with the JDK alone, and prints the path of each file that it writes.
set -eu

usage() {
  cat <<'TEXT'
usage: build.sh [--all] DIRECTORY
Build coterie-client-VERSION.jar in DIRECTORY.

  --all  Also build coterie-caffeine, coterie-spring and coterie-testing, and each jar's sources,
         Javadoc and POM. This needs Debian's libcaffeine-java, libspring-context-java and junit5.
         Elsewhere, set FRAMEWORK_CLASSPATH to caffeine, spring-context, junit-jupiter-api and
         their dependencies.
TEXT
}

all=false
case ${1-} in
-h | --help) usage && exit ;;
--all) all=true && shift ;;
esac
case ${1-} in
'' | -*) usage >&2 && exit 2 ;;
esac
[ $# -eq 1 ] || { usage >&2 && exit 2; }

frameworks=${FRAMEWORK_CLASSPATH-}
if $all && [ -z "$frameworks" ]; then
  for library in caffeine spring3-core spring3-context junit-jupiter-api; do
    if [ ! -f "/usr/share/java/$library.jar" ]; then
      echo "build.sh: $library.jar is missing: install libcaffeine-java," \
        "libspring-context-java and junit5, or set FRAMEWORK_CLASSPATH" >&2
      exit 1
    fi
    frameworks=${frameworks:+$frameworks:}/usr/share/java/$library.jar
  done
fi

mkdir -p "$1"
out=$(cd "$1" && pwd)
here=$(cd "$(dirname "$0")" && pwd)
version=$(sed -n 's/^Bundle-Version: //p' "$here/MANIFEST.MF")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/META-INF"
cp "$here/../../../LICENSE" "$work/META-INF"

jdk() { # TOOL ARGUMENT...
  "$@" -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC
}

archive() { # FILE JAR-ARGUMENT...
  jdk jar --create --file "$@" -C "$work" META-INF/LICENSE
  echo "$1"
}

compile() { # NAME CLASSPATH SOURCE...
  classes=$work/$1 classpath=$2
  shift 2
  jdk javac --release 17 -encoding UTF-8 -g -proc:none -Xlint:all,-path,-classfile \
    -Xdoclint:all,-missing -Werror -cp "$classpath" -d "$classes" "$@"
}

attachments() { # NAME MODULE-DIRECTORY PACKAGE
  base=$out/coterie-$1-$version
  archive "$base-sources.jar" -C "$2/src/main/java" .
  jdk javadoc --release 17 -encoding UTF-8 -quiet -notimestamp -Xdoclint:all,-missing \
    -windowtitle "coterie-$1 $version" -cp "$work/client:$frameworks" \
    -sourcepath "$2/src/main/java" -d "$work/$1-javadoc" "$3" >&2
  archive "$base-javadoc.jar" -C "$work/$1-javadoc" .
  cp "$2/pom.xml" "$base.pom"
  echo "$base.pom"
}

sources=$here/src/main/java/coterie
compile client "$work/client" "$sources"/*.java "$sources"/internal/*.java \
  "$sources"/internal/*/*.java
archive "$out/coterie-client-$version.jar" --manifest "$here/MANIFEST.MF" -C "$work/client" .
if $all; then
  attachments client "$here" coterie
  for name in caffeine spring testing; do
    compile $name "$work/client:$frameworks" "$here/$name/src/main/java/coterie/$name"/*.java
    archive "$out/coterie-$name-$version.jar" -C "$work/$name" .
    attachments $name "$here/$name" coterie.$name
  done
fi
