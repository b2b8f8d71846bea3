#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# lvm-host.sh leasehold|sanlock HOST-ID IO-TIMEOUT: starts wdmd, that daemon and lvmlockd, each from the unit of its package.
set -e
modprobe dm_mod
cat > /etc/lvm/lvmlocal.conf <<END
local { host_id = $2 }
global { use_lvmlockd = 1 use_lvmpolld = 0 notify_dbus = 0 }
devices { use_devicesfile = 0 obtain_device_list_from_udev = 0 global_filter = [ "a|^/dev/ubdb$|", "r|.*|" ] }
activation { monitoring = 0 }
backup { backup = 0 archive = 0 }
END
systemctl -q --no-reload unmask sanlock leasehold-sanlock.socket
if [ "$1" = leasehold ]; then /usr/lib/leasehold/take-over sanlock
else dpkg -P leasehold >/dev/null; fi
mkdir -p /etc/sysconfig; echo "OPTIONS=--sanlock-timeout $3" > /etc/sysconfig/lvmlockd
systemctl start wdmd sanlock lvmlockd
