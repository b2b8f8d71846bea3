#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Prepares a freshly booted host of testing/lab/debian.sh for the class HostPair of the module packaging.
#   prepare-host.sh HOST_ID
set -eu
id=$1

# QEMU's image locks must not reach the other host, as on a SAN or on NFS with "nolock".
install -m 644 /mnt/share/nolock.so /usr/local/lib
for program in /usr/bin/qemu-{system-x86_64,img,io,nbd}; do
  mv "$program" "$program.real"
  printf '#!/bin/bash\nLD_PRELOAD=/usr/local/lib/nolock.so exec -a "$0" %s "$@"\n' "$program.real" >"$program"
  chmod 755 "$program"
done

# Apart from the lock manager, this is the only change to the distribution's qemu.conf. On NFS libvirt would know it by itself.
echo 'shared_filesystems = [ "/mnt/share/images" ]' >>/etc/libvirt/qemu.conf
# libvirt refuses to migrate between hosts with the same UUID, and these hosts are one machine.
echo "host_uuid = \"1111111$id-aaaa-4aaa-8aaa-0000000000a$id\"" >>/etc/libvirt/libvirtd.conf
echo "127.0.1.1 $(hostname)" >>/etc/hosts

# The hosts have no network, so they reach each other's libvirt through sockets on the shared storage.
printf '%s\n' '[Socket]' "ListenStream=/mnt/share/sockets/$(hostname)" >/etc/systemd/system/libvirt-proxy.socket
printf '%s\n' '[Service]' 'ExecStart=/usr/lib/systemd/systemd-socket-proxyd /run/libvirt/libvirt-sock' \
  >/etc/systemd/system/libvirt-proxy.service
systemctl daemon-reload
systemctl start libvirt-proxy.socket

install-packages /mnt/share/leasehold*.deb
printf '%s\n' "host_id = $id" 'io_timeout = 5' 'watchdog_fire_timeout = 10' 'grace_period = 4' 'restart_guests = "none"' \
  'migrate_uri = "qemu+unix:///system?socket=/mnt/share/sockets/{host}"' \
  'migrate_options = "--migrateuri unix:///mnt/share/sockets/memory-{host}"' >>/etc/leasehold/leasehold.conf
systemctl restart libvirtd
