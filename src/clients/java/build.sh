#!/bin/sh
# Builds coterie-client-VERSION.jar into a directory, with javac and jar alone.
# usage: build.sh DIRECTORY
set -eu
mkdir -p "${1:?usage: build.sh DIRECTORY}"
out=$(cd "$1" && pwd)
cd "$(dirname "$0")"
version=$(sed -n 's/^Bundle-Version: //p' MANIFEST.MF)
classes=$(mktemp -d)
trap 'rm -rf "$classes"' EXIT

javac -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC --release 17 -encoding UTF-8 -g \
  -Xlint:all -Xdoclint:all,-missing -Werror -d "$classes" \
  src/main/java/coterie/*.java src/main/java/coterie/internal/*.java
mkdir "$classes/META-INF"
cp ../../../LICENSE "$classes/META-INF"
jar --create --file "$out/coterie-client-$version.jar" --manifest MANIFEST.MF -C "$classes" .
echo "$out/coterie-client-$version.jar"
