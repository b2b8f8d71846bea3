# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# first-inaccessible.sh FILE...: prints the first file that this account cannot read and write.
for file; do
  [ ! -b "${file%/*}" ] || file=${file%/*}
  [ -r "$file" ] && [ -w "$file" ] || { printf '%s\n' "$file"; break; }
done
