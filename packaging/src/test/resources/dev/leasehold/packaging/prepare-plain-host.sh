# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# Gives a fresh host what docs/guide/auto-disk-leases.md takes for granted: the packages, an NFS export, and two guests.
set -e

# Nobody answers apt's questions, and there is no network.
echo 'APT::Get::Assume-Yes 1; Acquire::Retries 0; quiet 2;' >/etc/apt/apt.conf.d/lab
mkdir -p /root/packages /mnt/share/export /mnt/share/images
cp /mnt/share/*.deb /root/packages

# The hosts have no NFS, so a directory that they share stands in for the export.
cat >/sbin/mount.nfs <<'END'
#!/bin/sh
exec mount --bind /mnt/share/export "$2"
END
chmod 755 /sbin/mount.nfs

for number in 1 2; do
  truncate -s 10M "/mnt/share/images/web$number.img"
  virsh define /dev/stdin <<END
<domain type='qemu'><name>web$number</name><uuid>6b5f0000-0000-4000-8000-00000000000$number</uuid><memory unit='MiB'>64</memory>
<os><type>hvm</type></os><devices><disk type='file' device='disk'><driver name='qemu' type='raw'/>
<source file='/mnt/share/images/web$number.img'/><target dev='sda'/></disk></devices></domain>
END
done
