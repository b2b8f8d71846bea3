#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Runs the README's test command as a newcomer does: in a bare Debian 13 that has only a JDK, on the last commit.
#   bare.sh [--root] [COMMAND...]    runs COMMAND, by default ./mvnw verify, as an ordinary user or as root
# Each run begins with an empty home directory, so its time includes the download of Maven and of all libraries.
# Needs root, debootstrap, git and the Debian archive. The Debian is made once, and kept in $TREES.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
tree=${TREES:-${XDG_CACHE_HOME:-$HOME/.cache}/leasehold}/bare.1 # the number changes with what is in the tree
user=newcomer
case ${1-} in
  --root) user=root && shift ;;
  -*) sed -nE '3,6s/^# ?//p' "$0" && exit 64 ;;
esac
[ $# -gt 0 ] || set -- ./mvnw verify
[ "$(id -u)" = 0 ] || { echo 'bare.sh needs root, to install and enter a Debian: use sudo' >&2; exit 77; }
command -v debootstrap >/dev/null || { echo 'the program debootstrap is missing: apt-get install debootstrap' >&2; exit 69; }

make_tree() {
  local mirror
  mirror=$("$here/mirror.sh")
  echo "installing Debian 13 and its JDK in $tree, which takes some minutes" >&2
  rm -rf --one-file-system "$tree"
  mkdir -p "$tree/root/etc/dpkg/dpkg.cfg.d" "$tree/root/usr/local/share"
  echo force-unsafe-io >"$tree/root/etc/dpkg/dpkg.cfg.d/lab"
  # The new Debian trusts the same certificate authorities as this machine, for a network with a proxy.
  [ ! -d /usr/local/share/ca-certificates ] || cp -r /usr/local/share/ca-certificates "$tree/root/usr/local/share"
  {
    debootstrap --variant=minbase trixie "$tree/root" "$mirror" sid &&
      unshare --mount --pid --fork --mount-proc="$tree/root/proc" chroot "$tree/root" sh -ec '
        export DEBIAN_FRONTEND=noninteractive
        apt-get -qq -y --no-install-recommends install ca-certificates openjdk-25-jdk-headless
        useradd --create-home newcomer'
  } </dev/null >"$tree/log" 2>&1 || { tail -n 20 "$tree/log" >&2; exit 1; }
  : >"$tree/made"
}

[ -e "$tree/made" ] || make_tree
work=$(mktemp -d /var/tmp/bare.XXXX)
mkdir "$work"/{changes,work,mnt}
git -C "$here/../.." archive HEAD >"$work/sources.tar"
SECONDS=0
status=0
unshare --mount --pid --fork --kill-child --propagation private bash -euc '
  tree=$1 work=$2 user=$3 root=$2/mnt; shift 3
  mount -t overlay overlay -o "lowerdir=$tree/root,upperdir=$work/changes,workdir=$work/work" "$root"
  mount -t proc proc "$root/proc"; mount --rbind /sys "$root/sys"; mount --rbind /dev "$root/dev"
  mount -t tmpfs -o mode=755 tmpfs "$root/run"; mkdir -m 1777 "$root/run/lock"
  mount -t tmpfs tmpfs "$root/tmp" # as Debian 13 has it
  # A container would be given these, too. The directory of the tests must not be on an overlay, which nobody uses for leases.
  cp /etc/resolv.conf /etc/hosts "$root/etc"
  home=$(chroot "$root" getent passwd "$user" | cut -d : -f 6)
  mkdir -p "$work/home/leasehold"; mkdir -m 1777 "$work/tmp"; tar -x -C "$work/home/leasehold" -f "$work/sources.tar"
  mount --bind "$work/home" "$root$home"; mount --bind "$work/tmp" "$root/var/tmp"; chroot "$root" chown -R "$user:" "$home"
  cd "$root"; mkdir old; pivot_root . old; umount -l old
  umask 002 # as Debian 13 gives it to a user who logs in
  runuser -u "$user" -- env -i -C "$home/leasehold" HOME="$home" USER="$user" PATH=/usr/local/bin:/usr/bin:/bin "$@"
  ' bash "$tree" "$work" "$user" "$@" || status=$?
printf 'In a bare Debian, as the user %s, "%s" ended with %d after %d min %d s.\n' "$user" "$*" $status $((SECONDS / 60)) $((SECONDS % 60))
if [ $status = 0 ]; then rm -rf --one-file-system "$work"; else echo "Its files are kept in $work/home/leasehold."; fi
exit $status
