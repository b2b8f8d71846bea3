# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# start-demanding-guests.sh DIRECTORY SECRET: gives this host what its guests need, and starts them.
set -e; cd "$1"; mkdir -m 777 logs; ip link add br7 type bridge
cp qemu-lab qemu-odd; sed s/qemu-lab/qemu-odd/ odd.xml >new.xml
virsh undefine odd; virsh define new.xml
echo "<secret><uuid>$2</uuid></secret>" | virsh secret-define /dev/stdin
virsh secret-set-value "$2" YWJj
qemu-img create -f luks --object secret,id=s,data=abc -o key-secret=s,iter-time=10 images/luks 1M
most=$(awk '/MemTotal/ { print int($2 * 0.6 / 1024) }' /proc/meminfo)M
for guest in big1 big2; do virsh setmaxmem $guest $most --config; done
for guest in $(virsh list --all --name); do virsh start $guest; done
