# SPDX-License-Identifier: Apache-2.0
# gate.sh COMMAND [ARG...]: starts a process that becomes COMMAND when the word "go" comes through
# descriptor 3. Until then the process exists, so that leases can be taken in its name, but has not
# touched anything. Without the word (the supervisor gave up or died: end of file) it ends.
# Two lines go back through descriptor 3: the pid of that process, and at last its exit code.
# Through descriptor 5 the keeper says that it is ready, and by its end learns that this shell has ended.

# This shell outlasts the signals that are meant for COMMAND, and does not comment on its end.
trap : HUP INT QUIT TERM USR1 USR2 ALRM
exec 4>&2 2>/dev/null
read -r leasehold_word <&5 || exit 125
(
  exec 2>&4 4>&- 5>&-
  IFS=' ' read -r leasehold_word leasehold_rest </proc/self/stat
  echo "$leasehold_word" >&3
  IFS= read -r leasehold_word <&3 || exit 125
  [ "$leasehold_word" = go ] || exit 125
  exec 3<&-
  exec "$@"
)
echo $? >&3
