# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# The scenes, in their order. Each begins with web1 on kvm1 and db2 on kvm2, and ends at its first failed command.
# It also fails if SELinux has denied anything that concerns Leasehold, even to a domain that the policy leaves permissive.

scenes=(setup start refusal migration notification failover reboot plain-stream restarts missing-label sanlock-plugin removal)
hosts=(kvm1 kvm2)
guests=(web1 db2) # No guest has a TPM, because the policy for swtpm is a package of its own.

expect() { prints "$@" >/dev/null || fail "\"$2\" on $1 does not print \"$3\", but: $(cat printed)"; } # HOST COMMAND PATTERN
denials() { on "$1" "grep -aE 'avc: +denied|SELINUX_ERR' /var/log/audit/audit.log || true"; } # HOST
concerning_leasehold() { grep -aE 'leasehold|sanlock|virtlockd|unconfined_service_t|initrc_t|ssh_home_t|:ssh_t:|wdmd|watchdog'; }
forget_denials() { on "$1" ': >/var/log/audit/audit.log'; } # HOST

# The files HOST.denials keep all denials, also those that Debian's programs cause without Leasehold.
judge_denials() {
  local host
  for host in "${hosts[@]}"; do
    denials $host | tee -a $host.denials >denials.new
    forget_denials $host
    ! concerning_leasehold <denials.new || fail "SELinux on $host has denied the above"
    expect $host getenforce Enforcing
  done
}

runs_confined() { # HOST GUEST
  expect "$1" "ps -o label= \$(cat /run/libvirt/qemu/$2.pid)" ":${guest_domain[$1]}:s0:c"
}

# A file that we create must have the label that the policy wants for its path. Otherwise a relabelling would change what works.
has_right_labels() { # HOST
  local wrong
  wrong=$(on "$1" 'restorecon -nvRi /usr/bin/leasehold* /{usr/lib,etc,var/lib,run}/leasehold /run/sanlock /var/lib/leasehold-migration /etc/{libvirt,systemd,modprobe.d}')
  [ -z "$wrong" ] || fail "files on $1 have wrong labels: $wrong"
}

await_offers() { await_output kvm1 'leasehold check' '2 of 2 HA guests would fail over'; }

# Guests run under plain libvirt. Root has no ssh key of its own, so every migration needs those of Leasehold.
prepare_site() {
  local host
  on_both 'rm /root/.ssh/{id_ed25519,known_hosts}'
  on kvm2 'systemctl mask wdmd && rm /usr/sbin/wdmd' # The daemon of kvm2 opens the watchdog itself.
  export_share
  on_both "mkdir /mnt/share && echo '$(fstab_line)' >>/etc/fstab && systemctl daemon-reload && mount /mnt/share"
  make_boot_sector
  create_guest kvm2 db2 guest.raw --autostart &
  create_guest kvm1 web1 guest.raw --autostart
  wait $!
  all_write
  for host in "${hosts[@]}"; do
    expect $host 'ps -o label= -C libvirtd' ":${libvirt_domain[$host]}:"
    denials $host >$host.denials-without-leasehold
    forget_denials $host
  done
}

install_rpms() { # HOST
  (cd "$packages" && tar -c leasehold-*.rpm) | on "$1" 'rm -rf packages && mkdir packages && tar -x -C packages'
  on "$1" 'rpm --upgrade --replacepkgs --nodeps packages/*.rpm'
}

scene_setup() { # The README's commands, under running guests, and a notify_command that sends mail.
  local host
  install_rpms kvm1 &
  install_rpms kvm2
  wait $!
  for host in "${hosts[@]}"; do
    on $host 'cat >>/etc/leasehold/private/leasehold.conf.private' <<'END'
notify_command = 'echo "See leasehold events" | mail -s "$LEASEHOLD_HOST: $LEASEHOLD_TEXT" root'
END
  done
  on kvm1 leasehold setup --yes $store
  on kvm1 leasehold key export | on kvm2 leasehold key import
  on kvm2 leasehold setup --yes $store
  await_protection
  await_offers
  for host in "${hosts[@]}"; do
    expect $host 'ps -o label= $(systemctl show --value -p MainPID leasehold)' :leasehold_t:
    on $host leasehold check
    has_right_labels $host
  done
  undisturbed "${hosts[@]}" "${guests[@]}"
}

scene_start() { # On each host a guest starts, and gets a further disk, for which libvirt's daemon asks with its own label.
  local guest host
  for guest in "${guests[@]}"; do
    host=${home[$guest]}
    on $host "virsh destroy $guest && virsh start $guest"
    runs_confined $host $guest
    on $host "truncate -s 1M /mnt/share/$guest.raw && virsh attach-disk $guest /mnt/share/$guest.raw vdb"
    expect $host "leasehold why --in-use /mnt/share/$guest.raw" "$guest"
    on $host "virsh destroy $guest && virsh start $guest"
  done
  all_write
}

is_refused() { # HOST GUEST
  on "${home[$2]}" virsh dumpxml --inactive "$2" | on "$1" virsh define /dev/stdin
  ! on "$1" "rm -f /var/log/libvirt/qemu/$2.log; virsh start $2" || fail "$2 was started a second time"
  await_output "$1" "tail -n 3 /var/log/libvirt/qemu/$2.log" "in use by guest $2.* ${home[$2]}" 30
  on "$1" virsh undefine "$2"
}

scene_refusal() { # Each host refuses a guest that runs on the other.
  is_refused kvm1 db2
  is_refused kvm2 web1
  undisturbed "${guests[@]}"
}

scene_migration() { # kvm1 is drained, and gets its guest back. libvirt's daemon itself logs in with our key, for its tunnel.
  refuse_root_between_hosts
  await_offers
  on kvm1 leasehold drain
  runs_confined kvm2 web1
  on kvm1 leasehold drain --end --bring-back
  runs_confined kvm1 web1
  all_write
  undisturbed "${guests[@]}"
}

await_mail() { await_output "$1" 'grep -h -A 2 ^Subject: /var/mail/*' "Subject: $1: $2" 120; } # HOST PATTERN

scene_notification() { # The notify_command delivers a mail.
  local host
  for host in "${hosts[@]}"; do
    on $host leasehold test-notify
    await_mail $host 'this is a test'
  done
}

scene_failover() { # kvm1 loses its storage cable. It is reset, and its guest restarts on kvm2, which sends a mail.
  await_offers
  cable kvm1 san off
  await_restart web1
  runs_confined kvm2 web1
  await_mail kvm2 '.*kvm1'
  has_booted kvm1 || fail 'web1 has failed over, although kvm1 was not reset'
  cable kvm1 san on
  await_protection
  await_offers
  has_right_labels kvm2
  on kvm2 leasehold migrate web1 kvm1
  judge
  undisturbed kvm2 db2
}

scene_reboot() { # kvm2 is rebooted in order, and its guest starts again.
  on kvm2 systemctl --no-block reboot || true
  await_restart db2
  await_protection
  runs_confined kvm2 db2
  has_right_labels kvm2
  undisturbed kvm1 web1
}

scene_plain_stream() { # With this setting, QEMU itself sends the memory.
  local host
  on kvm1 leasehold settings migration_stream plain
  for host in "${hosts[@]}"; do await_output $host 'cat /var/lib/leasehold/cluster/settings' migration_stream=plain; done
  on_both 'systemctl restart leasehold'
  await_offers
  on kvm1 leasehold migrate web1 kvm2
  runs_confined kvm2 web1
  on kvm2 leasehold migrate web1 kvm1
  runs_confined kvm1 web1
  undisturbed "${guests[@]}"
}

scene_restarts() { # systemd keeps the daemon's connections across a kill, and the package is installed again, under running guests.
  on_both 'systemctl kill -s KILL --kill-whom=main leasehold'
  await_protection
  install_rpms kvm1 &
  install_rpms kvm2
  wait $!
  await_protection
  on_both 'systemctl start leasehold-cleanup'
  all_write
  undisturbed "${hosts[@]}" "${guests[@]}"
}

# This scene is also the control: it shows that the policy is enforced, and that the lab sees a denial.
scene_missing_label() { # The daemon's sockets get the label of any other service, as without the module. The remedy of "check" helps.
  on kvm2 'virsh destroy db2 && chcon -t bin_t /usr/lib/leasehold/daemon &&
    systemctl stop virtlockd.socket leasehold-sanlock.socket && systemctl restart leasehold'
  # libvirt sometimes drops the cause from its error, so the audit log below must show it.
  expect kvm2 'virsh start db2' 'Failed to start'
  expect kvm2 'leasehold check' 'SELinux keeps guests.*unconfined_service_t.*/usr/lib/leasehold/selinux'
  denials kvm2 | concerning_leasehold | grep connectto || fail 'the lab has not seen the denial'
  on kvm2 /usr/lib/leasehold/selinux
  forget_denials kvm2
  on kvm2 virsh start db2
  all_write
}

scene_sanlock_plugin() { # With libvirt's other lock driver, a guest starts on each host and gets its lease.
  local host guest
  for host in "${hosts[@]}"; do
    printf '%s\n' 'auto_disk_leases = 1' "disk_lease_dir = \"$store\"" "host_id = ${number[$host]}" | on $host 'cat >/etc/libvirt/qemu-sanlock.conf'
  done
  on_both 'for guest in $(virsh list --name); do virsh destroy $guest; done
    sed -i "s/^lock_manager = .*/lock_manager = \"sanlock\"/" /etc/libvirt/qemu.conf && systemctl restart libvirtd'
  for guest in "${guests[@]}"; do
    on "${home[$guest]}" virsh start $guest
    runs_confined "${home[$guest]}" $guest
    expect kvm1 "leasehold why --in-use /mnt/share/images/$guest.qcow2" "${home[$guest]}"
  done
}

scene_removal() { # The package takes its module along.
  on kvm2 'virsh destroy db2; leasehold setup --yes --remove && rpm --erase leasehold'
  ! on kvm2 'semodule --list-modules | grep leasehold' || fail 'the module is still installed'
  on kvm2 virsh start db2
}
