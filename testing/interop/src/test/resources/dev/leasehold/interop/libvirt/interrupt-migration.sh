# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# interrupt-migration.sh LEASEHOLD GUEST HOST WORD COMMANDS: migrates a guest, but runs COMMANDS in place of the daemon's first call of virsh that
# has the argument WORD. There, $PPID is the daemon, $command the leasehold command, and virsh "$@" makes that call. Fails if there was no such call.
bin=$(mktemp -d /var/lib/libvirt/interrupt.XXXXXX)
real=$(command -v virsh)
cp "$real" "$bin/virsh"
cat >"$bin/wrapper" <<END
#!/bin/sh
PATH='$bin:$PATH'
case " \$* " in *' $4 '*) ;; *) exec virsh "\$@" ;; esac
mkdir $bin/reached 2>/dev/null || exec virsh "\$@"
command=\$(cat $bin/pid)
$5
END
chmod +x "$bin/wrapper"
mount --bind "$bin/wrapper" "$real"
"$1" migrate "$2" "$3" 2>&1 </dev/null &
echo $! >"$bin/pid"
wait
umount --lazy "$real"
test -e "$bin/reached"
