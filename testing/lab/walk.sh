#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# The random walk over libvirt's operations (docs/internals/testing.md), without Maven.
#   walk.sh PACKAGES [SETTING=VALUE]...    for example: walk.sh packaging/target/quick steps=2000 suite=bookworm
# PACKAGES is a directory with the Debian packages to test. The walk works on copies of them and of its
# own sources, so the tree may be changed and rebuilt meanwhile. The exit code is 0 if it finds nothing.
set -eu
[ $# -ge 1 ] || { sed -nE '3,6s/^# ?//p' "$0"; exit 64; }
root=$(cd "$(dirname "$0")/../.." && pwd)
jdk=$(sh "$root/build/find-jdk")
copy=$(mktemp -d)
directory=$root/testing/lab/target/walk
cleanup() {
  for pid in "$directory"/kvm?/pid; do
    [ ! -e "$pid" ] || LAB=$directory "$copy/testing/lab/debian.sh" end "$(basename "$(dirname "$pid")")"
  done
  rm -rf "$copy"
}
trap cleanup EXIT

mkdir -p "$copy"/{testing/lab,packages,classes}
cp -r "$root"/testing/lab/{debian.sh,install-packages.sh,mirror.sh,walk} "$copy/testing/lab"
cp "$1"/leasehold*.deb "$copy/packages"
shift
properties=()
for setting; do
  properties+=("-Dleasehold.walk.$setting")
  [[ $setting != directory=* ]] || directory=$(realpath -m "${setting#*=}")
done

dpkg-deb --fsys-tarfile "$copy"/packages/leasehold_*.deb | tar -xO --wildcards '*/leasehold.jar' >"$copy/leasehold.jar"
"$jdk/bin/javac" -J-XX:TieredStopAtLevel=1 -cp "$copy/leasehold.jar" -d "$copy/classes" "$root"/packaging/src/test/java/dev/leasehold/packaging/walk/*.java
"$jdk/bin/java" -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$copy/classes:$copy/leasehold.jar" -Dleasehold.root="$copy" \
  -Dleasehold.walk.packages="$copy/packages" -Dleasehold.walk.directory="$directory" "${properties[@]}" dev.leasehold.packaging.walk.RandomWalk
