#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# selinux.sh POLICY [PACKAGE.rpm]: Leasehold where SELinux enforces Fedora's policy, which lies compiled in the directory POLICY.
# Installs the package in a fresh machine, reboots it, and plays the scenes (docs/internals/testing.md). Exit code 0 if all went as they must.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
machine=$here/selinux/machine.sh
[ $# -ge 1 ] || { sed -n '3,4s/^# //p' "$0"; exit 64; }
rpm=${2:-$(echo "$here"/../../packaging/target/leasehold-*.noarch.rpm)}
[ -e "$rpm" ] || { echo "there is no $rpm: name a package, or build it: ./mvnw -pl packaging -am -DskipTests package" >&2; exit 66; }

play() { for scene; do echo "$scene, after $SECONDS s"; "$machine" in bash scenes.sh "$scene" </dev/null; done; }

"$machine" make "$1"
trap '"$machine" stop' EXIT
"$machine" boot
"$machine" in 'cat >leasehold.rpm' <"$rpm"
cat "$(dirname "$rpm")"/leasehold-runtime-*.rpm | "$machine" in 'cat >leasehold-runtime.rpm'
"$machine" in 'cat >scenes.sh' <"$here/selinux/scenes.sh"
play install
"$machine" stop; "$machine" boot
play lockd denied virtqemud sanlock loss remove
echo "all went as they must, in $SECONDS s"
