# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# gate.sh COMMAND [ARG...]: starts a process that executes COMMAND when the word "go" arrives on
# descriptor 3. Until then the process exists, so that leases can be acquired in its name, but has not
# touched any disk. It exits at end of file, which means that the supervisor gave up or died. Two
# lines are sent back on descriptor 3: the pid of that process, and later its exit code. On descriptor
# 5 the keeper reports that it is ready; when that descriptor closes, the keeper knows that this shell
# has ended.

# This shell survives the signals that are meant for COMMAND, and prints nothing when COMMAND is
# killed.
trap : HUP INT QUIT TERM USR1 USR2 ALRM
exec 4>&2 2>/dev/null
read -r leasehold_word <&5 || exit 125
(
  exec 2>&4 4>&- 5>&-
  # shellcheck disable=SC2034 # "_" would change the environment of COMMAND
  IFS=' ' read -r leasehold_word leasehold_rest </proc/self/stat
  echo "$leasehold_word" >&3
  IFS= read -r leasehold_word <&3 || exit 125
  [ "$leasehold_word" = go ] || exit 125
  exec 3<&-
  exec "$@"
)
echo $? >&3
