# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# What the machines of selinux.sh have in place of those of stock/machines.sh. Both hosts enforce the policy, and the NAS has no SELinux.
# Debian has no modular daemons of libvirt, and user-mode Linux has no KVM. So kvm2 stands in for a host that has both: its libvirtd
# runs in the domain of virtqemud, and its emulated guests run in the domain of KVM guests.

declare -A libvirt_domain=([kvm1]=virtd_t [kvm2]=virtqemud_t)
declare -A guest_domain=([kvm1]=svirt_tcg_t [kvm2]=svirt_t)

debian_tree() { echo "$("$here/debian.sh" tree trixie-selinux)/root"; }
snapshot_of() { echo "$LAB/installed-$(cat "$here"/{stock/machines.sh,selinux/{machines.sh,debian.cil},uml/*} | sha256sum | head -c 8)"; }

install_labelled_machines() {
  local host
  say 'the machines are installed'
  install_machines
  for host in kvm1 kvm2; do in_disk $host.raw install_policy $host; done
  : >made
}

install_policy() { # HOST
  if [ ! -e ../policy.tar ]; then # The second host gets what the first has compiled.
    (cd "$policy" && tar -c {etc,var/lib}/selinux/targeted) | tar -x
    printf '%s\n' SELINUX=enforcing SELINUXTYPE=targeted >etc/selinux/config
    # The first boolean is what libvirt needs for disks on NFS. The second lets the guests of kvm2 be emulated.
    printf '%s\n' virt_use_nfs=1 virt_use_execmem=1 >var/lib/selinux/targeted/active/booleans.local
    echo ignoredirs=/root >>etc/selinux/semanage.conf # As in Fedora, root does not get the labels of an ordinary home directory.
    cp "$here/selinux/debian.cil" root
    chroot . semodule --noreload --install /root/debian.cil
    tar -cf ../policy.tar {etc,var/lib}/selinux
  fi
  tar -xf ../policy.tar
  [ "$1" = kvm1 ] || sed -i s/svirt_tcg_t/svirt_t/ etc/selinux/targeted/contexts/virtual_domain_context
  # Labels are extended attributes, so they can be written on a machine without SELinux.
  chroot . setfiles -q -F -e /proc /etc/selinux/targeted/contexts/files/file_contexts /
  [ "$1" = kvm1 ] || chroot . setfattr -n security.selinux -v system_u:object_r:virtqemud_exec_t:s0 /usr/sbin/libvirtd
}

run_uml() { # MACHINE
  if [ "$1" = nas ]; then keep_uml_running nas lsm=yama 'ssl1=null,fd:3'; else keep_uml_running "$1" lsm=selinux audit=1 audit_backlog_limit=8192; fi
}
