#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Debian hosts with their own systemd, libvirt and QEMU, in namespaces of this machine: for what an administrator types.
#   debian.sh tree SUITE          makes the tree of a release (bookworm, trixie, forky), once; prints where it is
#   debian.sh boot HOST [SUITE]   boots a host on a copy of the tree that keeps its changes: again, after a power cut, without SUITE
#   debian.sh in HOST COMMAND...  runs a command there, as root
#   debian.sh up HOST             succeeds if the host is running
#   debian.sh halt HOST           types "systemctl reboot" there, and waits until the host is down; "boot" starts it again
#   debian.sh connect HOST HOST   plugs a network cable into two hosts, which become 10.9.0.1 and 10.9.0.2
#   debian.sh forward HOST PORT ADDRESS:PORT   offers a TCP port of a host at an address of this machine; once used, that ends with the host
#   debian.sh cut HOST            cuts the power of a host
#   debian.sh end HOST            ends a host and forgets its changes
# Hosts see the directory $LAB/share as /mnt/share, all of them, and have no network unless they are connected. Trees are kept in $TREES.
# Needs root, debootstrap and, for a tree, the Debian archive.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
LAB=${LAB:-$here/target/debian}
TREES=${TREES:-${XDG_CACHE_HOME:-$HOME/.cache}/leasehold}
packages='libvirt-daemon-system libvirt-clients' # and what they recommend, as somebody gets it who types that
later='sanlock libvirt-sanlock' # a host can install them without a network
# The suite "trixie-tools" is Debian 13 with programs that use libvirt. libguestfs builds its appliance from the kernel.
tools='virtnbdbackup guestfish virt-install linux-image-cloud-amd64'
# The suite "trixie-mail" is Debian 13 with its default mailer, which a host can replace by Postfix.
mail='exim4-daemon-light bsd-mailx'
# The suite "trixie-ssh" is Debian 13 with an ssh server, and a program that records the network's traffic.
ssh='openssh-server tcpdump'
# The suite "trixie-cockpit" is Debian 13 with Cockpit, which gets administrative access through sudo.
cockpit='cockpit sudo'
# The suite "trixie-month" is "trixie-cockpit" for month.sh, with an ssh server.
month='openssh-server netcat-openbsd python3'
# The suite "trixie-fencing" is "trixie-month" for fencing.sh, with a fence agent. Its hosts can install Pacemaker.
agent='fence-agents-ipmilan ipmitool'
pacemaker='pacemaker pacemaker-cli-utils corosync resource-agents libxml2-utils'
# The suite "trixie-storage" is Debian 13 with the servers and clients of storage.sh, which starts the services that it needs.
storage='ceph-mon ceph-osd ceph-mds ceph-mgr ceph-fuse ceph-common qemu-block-extra libvirt-daemon-driver-storage-rbd
  libvirt-daemon-driver-storage-iscsi libvirt-daemon-driver-storage-logical glusterfs-server glusterfs-client tgt open-iscsi
  multipath-tools lvm2 drbd-utils ocfs2-tools udev kmod nftables strace e2fsprogs socat attr fuse3'
storage_services='glusterd tgt iscsid iscsid.socket open-iscsi multipathd o2cb ocfs2 ceph.target ceph-crash'
# The suite "trixie-stock" is Debian 13 for the whole machines of stock.sh, with a kernel, AppArmor, sshd and NFS.
stock='linux-image-amd64 initramfs-tools lz4 udev kmod e2fsprogs apparmor ifupdown openssh-server libpam-systemd systemd-container
  nfs-common nfs-kernel-server swtpm swtpm-tools ovmf ipxe-qemu virt-install qemu-system-modules-spice netcat-openbsd attr lvm2 strace
  fence-agents-ipmilan ipmitool'
stock_services='nfs-server nfs-blkmap fsidd apt-daily.timer apt-daily-upgrade.timer e2scrub_reap e2scrub_all.timer fstrim.timer'
# The suite "trixie-selinux" is "trixie-stock" for selinux.sh, with SELinux's tools and no policy.
selinux="policycoreutils semodule-utils auditd rpm sanlock libvirt-sanlock $mail"

usage() { sed -nE '3,15s/^# ?//p' "$0"; exit 64; }
group() { stat -c "lab-%i" "$LAB/$1"; } # its control group; other labs may have a host of the same name
first() { # its process 1. pgrep would read all processes of this machine, for each command that a test types.
  local parent child=
  read -r parent <"$LAB/$1/pid"
  if [ -e "/proc/$parent/task/$parent/children" ]; then read -r child _ <"/proc/$parent/task/$parent/children" || true; else child=$(pgrep -o -P "$parent") || true; fi
  echo "$child"
}
# Process ids are used again within minutes, so the id of a host that has ended may be that of a stranger by now.
is_up() { [ "/proc/$(cat "$LAB/$1/pid")/fd/1" -ef "$LAB/$1/console" ]; }

tree() {
  local suite=$1 tree=$TREES/$1.3 mirror # the number changes with what is in a tree
  mkdir -p "$TREES"; exec 9>"$tree.lock"; flock 9 # somebody else may make it now
  [ ! -e "$tree/made" ] || { echo "$tree"; return; }
  case $suite in
  trixie-tools) extended_tree "$tree" "$tools" ''; return ;;
  trixie-mail) extended_tree "$tree" "$mail" '' postfix; return ;;
  trixie-ssh) extended_tree "$tree" "$ssh" ''; return ;;
  trixie-cockpit) extended_tree "$tree" "$cockpit" ''; return ;;
  trixie-month) extended_tree "$tree" "$month" '' '' trixie-cockpit; return ;;
  trixie-fencing) extended_tree "$tree" "$agent nftables" '' "$pacemaker" trixie-month; return ;;
  trixie-storage) extended_tree "$tree" "$storage" "$storage_services"; return ;;
  trixie-stock) extended_tree "$tree" "$stock" "$stock_services" 'sanlock lvm2-lockd'; return ;;
  trixie-selinux) extended_tree "$tree" "$selinux" 'sanlock wdmd' '' trixie-stock; return ;;
  esac
  mirror=$("$here/mirror.sh") || exit
  [ "$suite" = bookworm ] || later+=' openjdk-25-jre-headless'
  wget -q --tries=5 --retry-connrefused --retry-on-host-error -O /dev/null "$mirror/dists/$suite/Release" || { echo "no archive of Debian at $mirror" >&2; exit 69; }
  rm -rf --one-file-system "$tree"; mkdir -p "$tree"
  {
    # A tree that is not complete is made again: no need to wait for the disk after each file.
    mkdir -p "$tree/root/etc/dpkg/dpkg.cfg.d" && echo force-unsafe-io >"$tree/root/etc/dpkg/dpkg.cfg.d/lab" &&
    # The script of all releases since 2005: an older debootstrap does not know the names of new ones.
    debootstrap --variant=minbase --include=systemd-sysv,dbus,procps,iproute2 "$suite" "$tree/root" "$mirror" sid &&
    tar -C "$tree/root" --exclude='*.deb' --exclude='./var/lib/apt/lists/*_*' -cf "$tree/base.tar" . && # for tests that want no more
    # Nothing may start here; at the boot everything does.
    printf '#!/bin/sh\nexit 101\n' >"$tree/root/usr/sbin/policy-rc.d" && chmod 755 "$tree/root/usr/sbin/policy-rc.d" &&
    chroot "$tree/root" sh -ec "export DEBIAN_FRONTEND=noninteractive
      apt-get -qq -y --no-install-recommends install qemu-system-x86 qemu-utils; apt-get -qq -y install $packages; apt-get clean
      apt-get -qq -y --download-only install $later" &&
    rm "$tree/root/usr/sbin/policy-rc.d"
  } </dev/null >"$tree/log" 2>&1 || { tail -n 20 "$tree/log" >&2; exit 1; }
  : >"$tree/made"; echo "$tree"
}

# extended_tree TREE PACKAGES SERVICES [LATER [SUITE]]: makes a copy of Debian 13, or of SUITE, with more packages, in which these services are disabled.
# A host can install the packages LATER without a network.
extended_tree() {
  local tree=$1 more=${2//$'\n'/} disabled=$3 plain
  plain=$("$0" tree "${5:-trixie}") || exit
  rm -rf --one-file-system "$tree"; mkdir -p "$tree"
  {
    cp -a "$plain/root" "$tree/root" &&
    printf '#!/bin/sh\nexit 101\n' >"$tree/root/usr/sbin/policy-rc.d" && chmod 755 "$tree/root/usr/sbin/policy-rc.d" &&
    unshare --mount sh -ec 'mount -t proc proc "$0/proc"; mount --rbind /dev "$0/dev"; exec chroot "$0" sh -ec "$1"' "$tree/root" "
      export DEBIAN_FRONTEND=noninteractive INITRD=No; apt-get -qq update
      apt-get -qq -y --no-install-recommends install $more; apt-get clean
      apt-get -qq -y --no-install-recommends --download-only install ${4-}
      for service in $disabled; do systemctl -q disable \$service || true; done" &&
    rm "$tree/root/usr/sbin/policy-rc.d"
  } </dev/null >"$tree/log" 2>&1 || { tail -n 20 "$tree/log" >&2; exit 1; }
  : >"$tree/made"; echo "$tree"
}

boot() {
  local host=$1 dir=$LAB/$1 suite=${2-}
  [ -z "$suite" ] || { "$0" end "$host"; mkdir -p "$dir"/{changes,work,mnt} "$LAB/share"; echo "$(tree "$suite")/root" >"$dir/tree"; }
  # It outlives whoever boots it, and must not keep what that has open, such as a lock.
  for fd in /proc/self/fd/*; do fd=${fd##*/}; [ "$fd" -le 2 ] || [ "$fd" = 255 ] || eval "exec $fd>&-"; done
  # A control group of its own: in a common one each systemd would find the other hosts' processes in its units.
  setsid unshare --mount --propagation private bash -euc '
      mount -t cgroup2 cgroup2 "$1/mnt"; mkdir -p "$1/mnt/$2"; echo $$ >"$1/mnt/$2/cgroup.procs"; umount "$1/mnt"; shift 2
      exec "$@"' bash "$dir" "$(group "$host")" \
    unshare --mount --pid --cgroup --uts --ipc --net --fork --kill-child --propagation private \
    bash -euc '
      dir=$1 host=$2 share=$3 cache=$4 installer=$5 root=$1/mnt
      hostname "$host"; ip link set lo up
      mount -t overlay overlay -o "lowerdir=$(cat "$dir/tree"),upperdir=$dir/changes,workdir=$dir/work" "$root"
      echo "$host" >"$root/etc/hostname"; mkdir -p "$root/mnt/share"; mount --bind "$share" "$root/mnt/share"
      mkdir -p "$cache" "$root/mnt/cache"; mount --bind "$cache" "$root/mnt/cache"; install "$installer" "$root/usr/local/bin/install-packages"
      mount -t proc proc "$root/proc"; mount -t sysfs -o ro sysfs "$root/sys"; mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
      mount -t tmpfs -o mode=755 tmpfs "$root/run"; mount -t tmpfs -o mode=755 tmpfs "$root/dev"; cd "$root/dev"
      for node in null zero full random urandom tty; do : >$node; mount --bind /dev/$node $node; done
      mkdir pts shm; mount -t tmpfs tmpfs shm; mount -t devpts -o newinstance,ptmxmode=666 devpts pts
      ln -s pts/ptmx ptmx; ln -s /proc/self/fd fd
      cd "$root"; mkdir -p old; pivot_root . old; umount -l old
      exec env -i container=lab PATH=/usr/sbin:/usr/bin /lib/systemd/systemd --log-target=console' \
    bash "$dir" "$host" "$LAB/share" "$TREES/start-up-cache" "$here/install-packages.sh" </dev/null >"$dir/console" 2>&1 &
  echo $! >"$dir/pid"
  for _ in $(seq 480); do
    sleep 0.5
    case $("$0" in "$host" systemctl is-system-running 2>/dev/null) in running | degraded) return 0 ;; esac
  done
  echo "$host does not boot: $dir/console" >&2; exit 1
}

cut() { # the power
  [ -e "$LAB/$1/pid" ] || return 0
  if is_up "$1"; then
    local pid; pid=$(cat "$LAB/$1/pid"); kill -9 "$pid" 2>/dev/null || true
    while [ -e "/proc/$pid" ]; do sleep 0.1; done
  fi
  unshare --mount --propagation private sh -c 'mount -t cgroup2 cgroup2 "$0/mnt" && find "$0/mnt/$1" -depth -type d -exec rmdir {} +' \
    "$LAB/$1" "$(group "$1")" || true
  rm "$LAB/$1/pid"
}

command=${1-}; shift || usage
case $command in
tree) tree "$@" ;;
boot) cut "$1"; boot "$@" ;;
in)
  host=$1; shift
  # Until systemd runs, a host that is booting still has the root directory of this machine.
  while is_up "$host" 2>/dev/null && ! grep -qs ^systemd "/proc/$(first "$host")/comm"; do sleep 0.1; done
  exec nsenter --target "$(first "$host")" --all --root -- env --default-signal -C /root -i HOME=/root LC_ALL=C.UTF-8 \
    PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$@" ;;
halt)
  "$0" in "$1" systemctl reboot || true # the shutdown may end the command
  for _ in $(seq 3000); do
    is_up "$1" || { cut "$1"; exit; }
    sleep 0.1
  done
  echo "$1 does not shut down: $LAB/$1/console" >&2; exit 1 ;;
connect)
  ip link add lan netns "$(first "$1")" type veth peer name lan netns "$(first "$2")"
  "$0" in "$1" sh -c 'ip addr add 10.9.0.1/24 dev lan && ip link set lan up'
  "$0" in "$2" sh -c 'ip addr add 10.9.0.2/24 dev lan && ip link set lan up' ;;
forward) # The socket stays in this machine's network when the host's proxy inherits it.
  exec systemd-socket-activate --listen "$3" --setenv "LAB=$LAB" "$0" in "$1" \
    sh -c 'LISTEN_PID=$$ LISTEN_FDS=1 exec /usr/lib/systemd/systemd-socket-proxyd "127.0.0.1:$0"' "$2" ;;
up) is_up "$1" ;;
cut) cut "$1" ;;
end) cut "$1"; rm -rf --one-file-system "${LAB:?}/$1" ;;
*) usage ;;
esac
