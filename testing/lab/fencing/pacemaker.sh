# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of fencing.sh share their variables
# Compares the time of a failover with Pacemaker's, on the same hosts and with the same agent.
# Pacemaker has its defaults, except that it only switches a host off, as Leasehold does. Switching it on again would take it longer.

median() { printf '%s\n' "$@" | sort -n | awk '{ all[NR] = $1 } END { print (all[int((NR + 1) / 2)] + all[int(NR / 2) + 1]) / 2 }'; }

# Each round has a new guest, because HA restarts a guest only three times within an hour.
time_leasehold() { # ROUNDS
  local round
  for round in $(seq $1); do
    guests=()
    add_guest ${hosts[round % 3]} guest$round
    await_health
    await_calm
    time_failover guest$round
    ours+=("$taken")
    on "$(qemu_host guest$round)" "virsh destroy guest$round"
    power_on $victim
    await 180 quietly_on $victim 'leasehold status --no-wait'
  done
}

install_pacemaker() { # HOST
  local host
  {
    printf '%s\n' 'totem {' 'version: 2' 'cluster_name: lab' '}' 'quorum {' 'provider: corosync_votequorum' '}'
    printf '%s\n' 'system {' 'allow_knet_handle_fallback: yes' '}' 'nodelist {'
    for host in "${hosts[@]}"; do printf '%s\n' 'node {' "name: $host" "nodeid: ${host#kvm}" "ring0_addr: 10.8.0.${host#kvm}" '}'; done
    echo '}'
  } >"$share/corosync.$1"
  on $1 "leasehold setup --remove --yes
    DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends install pacemaker pacemaker-cli-utils corosync resource-agents libxml2-utils
    systemctl stop pacemaker corosync; rm -f /var/lib/pacemaker/cib/*
    cp /mnt/share/corosync.$1 /etc/corosync/corosync.conf; systemctl enable --now corosync pacemaker"
}

add_resource() { # ID ATTRIBUTES NAME=VALUE...
  local pair pairs=
  for pair in "${@:3}"; do pairs+="<nvpair id=\"$1-${pair%%=*}\" name=\"${pair%%=*}\" value=\"${pair#*=}\"/>"; done
  on kvm1 "cibadmin -C -o resources -X '<primitive id=\"$1\" $2><instance_attributes id=\"$1-all\">$pairs</instance_attributes></primitive>'"
}

are_all_online() { quietly_on kvm1 'crm_mon -1' | grep -q 'Online: \[ kvm1 kvm2 kvm3 \]'; }

time_pacemaker() { # ROUNDS
  local host
  on kvm1 'new-guest theirs; virsh dumpxml theirs >/srv/shared/images/theirs.xml; virsh undefine theirs'
  sleep 35 # The host that has fenced last watches for late writes, and its daemon cannot be stopped meanwhile.
  at_once install_pacemaker "${hosts[@]}"
  await 120 are_all_online
  for host in "${hosts[@]}"; do
    add_resource fence-$host 'class="stonith" type="fence_ipmilan"' pcmk_host_list=$host pcmk_reboot_action=off ip=$host-ipmi \
      lanplus=1 cipher=3 username=leasehold password_script=/etc/leasehold/private/ipmi-password
  done
  add_resource theirs 'class="ocf" provider="heartbeat" type="VirtualDomain"' config=/srv/shared/images/theirs.xml force_stop=1
  for _ in $(seq $1); do
    await 120 are_all_online
    sleep 15 # Pacemaker may move the guest when a host has joined.
    await_writes theirs
    time_failover theirs
    theirs+=("$taken")
    power_on $victim
  done
}

scene_pacemaker() {
  local ours=() theirs=()
  time_leasehold "${ROUNDS:-5}"
  time_pacemaker "${ROUNDS:-5}"
  echo "From the power cut until the guest's QEMU runs on another host, in seconds:"
  echo "  $(quietly_on kvm1 leasehold --version | head -n 1): ${ours[*]}"
  echo "  $(quietly_on kvm1 pacemakerd --version | head -n 1): ${theirs[*]}"
  awk -v ours="$(median "${ours[@]}")" -v theirs="$(median "${theirs[@]}")" \
    'BEGIN { printf "medians: %.1f s and %.1f s; Leasehold / Pacemaker = %.2f (target 1, at most 1.5)\n", ours, theirs, ours / theirs; exit ours > 1.5 * theirs }' ||
    fail 'the failover takes too long'
}
