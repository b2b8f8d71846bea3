#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Prints the archive of Debian that apt of this machine uses, or $MIRROR.
targets() { apt-get indextargets --format '$(REPO_URI)' "$@" 2>/dev/null; }
# Before the first "apt-get update" apt does not know the labels.
mirror=${MIRROR:-$({ targets 'Label: Debian'; targets --no-release-info | grep '/debian/$'; } | head -n 1)}
case $mirror in mirror+file:*) mirror=$(grep -o -m 1 '^[a-z]*://[^[:space:]]*' "${mirror#*:}") ;; esac
[ -n "$mirror" ] || { echo 'apt of this machine uses no archive of Debian: set MIRROR to the address of one' >&2; exit 69; }
echo "${mirror%/}"
