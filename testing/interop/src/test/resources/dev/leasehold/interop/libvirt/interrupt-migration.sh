# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# interrupt-migration.sh LEASEHOLD GUEST HOST WORD COMMANDS: migrates a guest, but runs COMMANDS in place of the call of virsh that has the
# argument WORD. There, $PPID is the leasehold command, and virsh "$@" makes that call. Fails if there was no such call.
bin=$(mktemp -d /var/lib/libvirt/interrupt.XXXXXX)
cat >"$bin/virsh" <<END
#!/bin/sh
PATH='$PATH'
case " \$* " in *' $4 '*) ;; *) exec virsh "\$@" ;; esac
touch $bin/reached
$5
END
chmod +x "$bin/virsh"
PATH=$bin:$PATH $1 migrate "$2" "$3" 2>&1 </dev/null || true
test -e "$bin/reached"
