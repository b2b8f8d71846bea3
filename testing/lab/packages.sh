#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Unpacks Debian packages of any release, with the libraries that they need, beside those of this machine. Nothing is installed.
#   packages.sh SUITE                     sanlock, once for all builds on this machine; prints where it is
#   packages.sh SUITE DIR PACKAGE...      any packages
# A program of DIR is started through DIR/lib64/ld-linux-x86-64.so.2. Needs apt and the Debian archive.
set -eu
[ $# -ge 1 ] || { sed -nE '3,6s/^# ?//p' "$0"; exit 64; }
[ $# -gt 1 ] || set -- "$1" "${XDG_CACHE_HOME:-$HOME/.cache}/leasehold/sanlock-$1" sanlock
suite=$1 dir=$2; shift 2
mkdir -p "$(dirname "$dir")"; exec 9>"$dir.lock"; flock 9 # somebody else may make it now
[ ! -e "$dir/made" ] || { echo "$dir"; exit 0; }
mirror=$("$(dirname "$0")/mirror.sh")
apt=$dir.apt; rm -rf --one-file-system "$dir" "$apt"
mkdir -p "$apt"/{state/lists/partial,cache/archives/partial} "$dir"/usr/{bin,sbin,lib,lib64} "$dir/etc"
: >"$apt/status" # nothing is installed there yet
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main" >"$apt/src.list"
options=(-o "Dir::State=$apt/state" -o "Dir::State::status=$apt/status" -o "Dir::Cache=$apt/cache" -o "Dir::Etc::sourcelist=$apt/src.list"
  -o Dir::Etc::sourceparts=/dev/null -o Acquire::Retries=3 -o Acquire::Languages=none -o APT::Sandbox::User=root)
apt-get "${options[@]}" -qq --error-on=any update >"$apt/log" 2>&1 || { echo "no archive of Debian at $mirror: $(tail -n 1 "$apt/log")" >&2; exit 69; }
apt-get "${options[@]}" -qq -y --download-only --no-install-recommends install "$@" >"$apt/log" 2>&1 || { tail -n 5 "$apt/log" >&2; exit 1; }
for link in bin sbin lib lib64; do ln -sfn "usr/$link" "$dir/$link"; done
for package in "$apt"/cache/archives/*.deb; do dpkg-deb --fsys-tarfile "$package" | tar -x --no-same-owner -C "$dir" --keep-directory-symlink; done
rm -rf --one-file-system "$apt"; : >"$dir/made"; echo "$dir"
