# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# spawn.sh [NAME COMMAND]...: runs the commands of "sanlock client spawn" until one fails. Their words are quoted.
while [ $# != 0 ]; do
  echo "spawn: $1"
  eval "$2"
  result=$?
  echo "spawn done $result"
  [ $result = 0 ] || { echo release; exit 1; }
  shift 2
done
echo release
