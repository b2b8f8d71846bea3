#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# stores.sh: two booted hosts with two storages, NFS 4.2 and a volume group, and a store on each. Either fails for good on one host.
io=10 fire=60 # the defaults: an emulated host is slow
. "$(dirname "$0")/scene.sh"
share=/mnt/share dev=/dev/vg/leases

storages() {
  must srv /lab/srv.sh && hosts leases db &&
    both "mkdir -p $share && mount -o vers=4.2,hard srv:/exp $share && mkdir -p $share/leases && leasehold setup --yes --accept watchdog --no-ha --sanlock-format --no-watchdog $share/leases" &&
    define kvm1 web 1 $share/web.raw && define kvm2 mail 3 $share/mail.raw && define kvm1 mail 3 $share/mail.raw &&
    define kvm1 db 2 /dev/vg/db && define kvm2 db 2 /dev/vg/db
}
starts() { must kvm1 'virsh start web && virsh start db' & must kvm2 'virsh start mail' && wait $!; }
adds() {
  must kvm2 "leasehold stores add $dev" && must kvm1 "until leasehold hosts --lease-dir $dev | grep 'alive.*kvm2'; do sleep 2; done" &&
    refused kvm2 db kvm1 && must kvm1 'virsh destroy db && virsh start db' && refused kvm2 db kvm1
}
looks() {
  says kvm2 "leasehold status --lease-dir $dev" '^exclusive .* guest db' && says kvm2 'leasehold status' '^exclusive .* guest db' &&
    says kvm2 'leasehold why db' kvm1 && must kvm2 'leasehold check --accept watchdog' &&
    page kvm1 /metrics 'leasehold_.*__LEASEHOLD__' && page kvm1 / /dev/vg/db && page kvm1 / $share/web.raw
}
volume_fails() {
  local since=$SECONDS
  must kvm1 'dmsetup wipe_table --force vg-leases' && takes kvm2 db $since &&
    must kvm1 '! pgrep -f guest=d[b]' && says kvm1 'virsh domstate web' running && not_reset kvm1
}
server_fails() {
  local since=$SECONDS
  "$L" mute kvm2 on && takes kvm1 mail $since && sleep $fire &&
    must kvm2 '! pgrep -f guest=mai[l]' && says kvm2 'virsh domstate db' running && not_reset kvm2
}

# User-mode Linux cannot destroy a connection (INET_DIAG_DESTROY), so a silent server would have kvm2 reset.
up; "$L" start srv 1; boot kvm1; "$L" emulate kvm2 12 1500M "$LAB/run/shared.img"
step "two hosts are set up with NFS, and see one volume group" storages
step "kvm1 runs web on NFS and db on a volume, kvm2 mail on NFS" starts
step "a volume is added as a store; the lease of db moves there at its next start" adds
step "status, why, check, metrics and page" looks
step "the volume fails on kvm1: web runs on, no reset, and kvm2 starts db" volume_fails
step "NFS is silent for kvm2: db runs on, no reset, and kvm1 starts mail" server_fails
