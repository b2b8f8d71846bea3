# SPDX-License-Identifier: Apache-2.0
# gate.sh COMMAND [ARG...]: becomes COMMAND when the word "go" comes through descriptor 3. Until then
# the process exists, so that leases can be taken in its name, but has not touched anything.
# Without the word (the supervisor gave up or died: end of file) it ends.
IFS= read -r word <&3 || exit 125
[ "$word" = go ] || exit 125
exec 3<&-
exec "$@"
