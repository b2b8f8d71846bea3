#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Lets one version of Leasehold run a small site, and keeps what it has stored in VERSION-COMMIT beside this script.
#
#   sudo testing/stored/write.sh TREE     TREE is a clone at that version, after ./mvnw -Dquick -pl cli -am package
#
# StoredDataTest expects what is typed here. It needs the programs of ../lab/pair/lab.sh, swtpm-tools and ovmf.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
tree=$(realpath -e "${1:?the folder of a built clone}")
jdk=$(sh "$here/../../build/find-jdk")
images=/var/lib/libvirt/images sockets=/var/lib/libvirt/lockd # both hosts see these directories
vault=00000000-0000-4000-8000-000000000001 web=00000000-0000-4000-8000-000000000002 db=00000000-0000-4000-8000-000000000003

LAB=$(mktemp -d /tmp/lab.XXXXXX)
export LAB LC_ALL=C.UTF-8 TZ=UTC WDMD_FIRE=10 IO_TIMEOUT=3 LOCKD_CMD="$LAB/leasehold daemon" QEMU_NOLOCK=0
cat >"$LAB/leasehold" <<END
#!/bin/sh
exec '$jdk/bin/java' -XX:+UseSerialGC -XX:TieredStopAtLevel=1 --enable-native-access=ALL-UNNAMED \\
    -cp '$tree/cli/target/quick/*:$tree/cli/target/quick/lib/*' dev.leasehold.cli.Main "\$@"
END
chmod 755 "$LAB/leasehold"
version=$("$LAB/leasehold" --version | grep -oE '[0-9]+\.[0-9]+\.[0-9]+' | head -1)
out=$here/$version-$(git -C "$tree" rev-parse --short=9 HEAD)
[ ! -e "$out" ] || { echo "$out exists, and what a release has stored never changes" >&2; rm -r "$LAB"; exit 73; }

lab() { bash "$here/../lab/pair/lab.sh" "$@"; }
leasehold() { echo "lab$1# leasehold ${*:2}" >&2; lab on "$1" "$LAB/leasehold" "${@:2}"; }
since() { printf '%s\n' "$1" "$version" | sort -CV; }
await() { # await COMMAND...
    local _
    for _ in $(seq 90); do "$@" >/dev/null 2>&1 && return; sleep 2; done
    echo "gave up waiting for: $*" >&2
    tail -20 "$LAB"/[ab]/virtlockd.out >&2
    return 1
}
is() { leasehold b guests "$1" | grep -E "^$1 +$2 +$3"; } # is GUEST STATE HOST
trap 'lab down' EXIT

# ---- the configuration and the settings ----
conf="# The hosts of a test site.
io_timeout = 3
watchdog_fire_timeout = 10
grace_period = 2
restart_guests = \"all\"
restart_reserve = 0
lost_lease_action = \"kill\"
local_directories = \"/srv/local /srv/scratch\"
min_hosts = 6
fence_hosts = \"laba labb\"
migrate_uri = 'qemu+unix:///system?socket=$sockets/{host}'
migrate_options = '--unsafe --migrateuri unix://$sockets/to-{host}'
$(since 0.7.1 || echo 'lease_identity = "canonical"')"
CONF_LINES=$conf lab up lockd
lab connect
chmod 777 "$LAB/shared/lockd"
for host in a b; do
    ln -s "$LAB/$host/run/libvirt/libvirt-sock" "$LAB/shared/lockd/lab$host"
    (umask 077; echo "notify_command = 'logger \"\$LEASEHOLD_TEXT\"'" >"$LAB/$host/etc/leasehold/leasehold.conf.private")
done
leasehold a key new
leasehold a key export | leasehold b key import
for host in a b; do await grep -q event=lockspace_joined "$LAB/$host/virtlockd.out"; done
leasehold a stores convert --to leasehold
settings=(io_timeout=3 watchdog_fire_timeout=10 reboot_wait=120 outage_tolerance=600 'restart_first=vault db*' restart_wait=7 memory_overcommit=150)
since 0.7.0 && settings+=(migration_stream=plain notify_mail=ops@example.org)
since 0.7.1 || settings+=(lease_identity=canonical)
for setting in "${settings[@]}"; do leasehold a settings "${setting%%=*}" "${setting#*=}"; done
leasehold a ha autostart

# ---- vault: UEFI variables, a TPM and two snapshots; it is stopped ----
nvram=/var/lib/libvirt/qemu/nvram/vault_VARS.fd template=/usr/share/OVMF/OVMF_VARS_4M.fd
lab on a virsh -q define /dev/stdin <<END
<domain type='qemu'><name>vault</name><uuid>$vault</uuid><memory unit='MiB'>128</memory>
  <os><type arch='x86_64' machine='q35'>hvm</type>
    <loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE_4M.fd</loader><nvram template='$template'>$nvram</nvram></os>
  <features><acpi/></features>
  <devices>
    <disk type='file'><driver type='raw' cache='none'/><source file='$(lab disk vault.raw)'/><target dev='vda'/></disk>
    <tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>
    <controller type='usb' model='none'/><memballoon model='none'/>
  </devices>
</domain>
END
lab virsh a autostart vault
lab virsh a start vault
await is vault running laba
for snapshot in installed patched; do
    lab virsh a snapshot-create-as vault $snapshot "vault when it was $snapshot" --disk-only --diskspec vda,file=$images/vault-$snapshot.qcow2
done
await lab on a sh -c "! cmp $nvram $template" # the firmware has written variables
await lab on b sh -c "$LAB/leasehold guests vault --xml | grep vault-patched"
lab virsh a destroy vault
await is vault stopped laba

# ---- web is drained from its home, and runs; db is stopped, and has another home ----
DOMUUID=$web lab define b web "$(lab disk web.raw)"
DOMUUID=$db lab define a db "$(lab disk db.raw)"
lab virsh b start web
lab virsh a start db
await is web running labb
await is db running laba
lab virsh a destroy db
await is db stopped laba
leasehold a ha web on
leasehold a ha db off
leasehold a ha web --apart front
leasehold a guests db --pause 2h
leasehold a home db --set labb
if since 0.7.0; then
    leasehold a ha vault --only laba,labb
    leasehold a ha db --together back
    leasehold a ha --reserve labb
fi
leasehold b drain --yes
await is web running laba
await leasehold a mute host_drained labb
leasehold a run --lease-dir /var/lib/libvirt/sanlock --lease backup --create -- true
leasehold a maintenance storage 20m
await lab on b sh -c "$LAB/leasehold events | grep 'laba.*web'" # host a has published its events

# ---- the power fails; keep the store, the files of host a, and what libvirt had ----
mkdir -p "$out/libvirt"
lab virsh a dumpxml --inactive vault >"$out/libvirt/vault.xml"
for snapshot in installed patched; do lab virsh a snapshot-dumpxml vault $snapshot >"$out/libvirt/snapshot-$snapshot.xml"; done
lab on a sha256sum $nvram /var/lib/libvirt/swtpm/$vault/tpm2/tpm2-00.permall >"$out/libvirt/firmware.sha256"
leasehold a events --json >"$out/events.json"
lab cut a b
rm -rf "$LAB/shared/leases/guests/.spare" # 25 MiB without content, which a daemon makes again
"$jdk/bin/jar" --create --no-manifest --file "$out/store.zip" -C "$LAB/shared/leases" .
cp -rL "$LAB/a/etc/leasehold" "$out/etc"
cp "$LAB/a/etc/libvirt/qemu-sanlock.conf" "$out/etc"
cp -r "$LAB/a/var/lib/leasehold" "$out/state"
chmod -R u=rwX,go=rX "$out"
chown -R --reference="$here" "$out"
echo "written: $out"
