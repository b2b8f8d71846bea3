#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# The NFS server: /exp is a file system of its own, exported for NFSv3 and v4. Again after each boot.
modprobe loop
[ -e /exp.img ] || { truncate -s 1G /exp.img; mke2fs -q -F -t ext4 /exp.img; }
mkdir -p /exp; mount -o loop /exp.img /exp
# The hosts' root is the user nobody here. QEMU's user creates images, too.
chmod 1777 /exp
echo '/exp 10.9.0.0/24(rw,root_squash,no_subtree_check,sync,fsid=1)' > /etc/exports
systemctl start nfs-server
