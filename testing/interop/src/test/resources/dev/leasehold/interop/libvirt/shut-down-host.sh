# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# shut-down-host.sh ON_SHUTDOWN: stops the guests and the daemons as a shutdown of the host does.
printf '#!/bin/sh\necho stopping\n' >/run/systemctl; chmod +x /run/systemctl
mount --bind /run/systemctl "$(command -v systemctl)"
mount -t tmpfs tmpfs /etc/default
echo ON_SHUTDOWN="$1" >/etc/default/libvirt-guests
rm -f /var/lib/libvirt/libvirt-guests
/usr/lib/libvirt/libvirt-guests.sh stop
kill "$(cat /run/lab-libvirtd.pid)" "$(cat /run/lab-virtlockd.pid)"
