#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# In the tree of the machine: builds Fedora's SELinux policy from its source in /tmp/policy, and installs it as "targeted", in modules
# as Fedora does. Of the modules for other programs only those that the machine has: else each semodule takes minutes there.
set -eu
cd /tmp/policy
programs='virt virt_supplementary sanlock wdmd dbus rpm rpc rpcbind dnsmasq dmidecode policykit cron mta sendmail kerberos sssd nscd nis gnome apache'
modules=$(basename -s .te policy/modules/{admin,apps,roles,services,system}/*.te; echo "$programs")
awk -v wanted=" ${modules//$'\n'/ } " '$3 == "module" && !index(wanted, " " $1 " ") { $3 = "off" } 1' dist/targeted/modules.conf >modules.conf
cp modules.conf dist/targeted/booleans.conf policy/
# Interfaces that other packages bring: the optional rules that call them are left out, as where those are not installed.
sed -nE "s/^\s*(interface|template)\(\`(\w+)'.*/\2/p" policy/modules/*/*.if >defined
grep -ohE '^\s*(container|snappy)_\w+\(' policy/modules/*/*.{te,if} | tr -d ' \t(' | sort -u | grep -vxFf defined |
  sed "s/.*/interface(\`&',\`gen_require(\`type not_installed_t;')')/" >absent
cat absent >>policy/modules/kernel/kernel.if
make -s NAME=targeted TYPE=mcs DISTRO=redhat UBAC=n DIRECT_INITRC=n MONOLITHIC=n MLS_CATS=1024 MCS_CATS=1024 UNK_PERMS=allow \
  base modules install-appconfig
cp config/file_contexts.subs_dist /etc/selinux/targeted/contexts/files/
mkdir -p /etc/selinux/targeted/policy
printf 'SELINUX=enforcing\nSELINUXTYPE=targeted\n' >/etc/selinux/config
semodule --noreload --store targeted --priority 100 --install ./*.pp
