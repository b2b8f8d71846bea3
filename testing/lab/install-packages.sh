#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Installs Leasehold's packages on a host of debian.sh, where this script is called install-packages.
#   install-packages DEB...
# The package needs 15 s of processor time to make its start-up cache. So only the first host lets it do that, and the
# other hosts get a copy, which the package checks and keeps. A test of the installation itself calls apt-get or dpkg.
set -eu
kept=/mnt/cache/$(cat "$@" | cksum | tr ' ' -)
exec 9>/mnt/cache/lock
flock 9
if [ -d "$kept" ]; then
  install -D -m 644 -t /usr/lib/leasehold "$kept"/*.aot
  exec dpkg -i "$@" 9>&-
fi
dpkg -i "$@" 9>&-
rm -rf /mnt/cache/*/ # the caches of other packages
mkdir "$kept.new"
if cp /usr/lib/leasehold/start-*.aot "$kept.new"; then mv "$kept.new" "$kept"; fi
