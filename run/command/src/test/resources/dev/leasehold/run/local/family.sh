# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# Starts the processes of a run. Each prints its role and its pid.
exec 3<&0
stay='echo "$0 $$"; read -r line <&3'
env -i setsid sh -c "$stay" listed &
sh -c 'sh -c "$0" listed; :' "$stay" &
echo "listed $!"
sh -c 'printf lease-guard >/proc/$$/comm; sh -c "$0" hidden; :' "$stay" &
setsid sh -c 'printf lease-keeper >/proc/$$/comm
  setsid sh -c "$0" listed & sh -c "$0" hidden; :' "$stay" &
wait
