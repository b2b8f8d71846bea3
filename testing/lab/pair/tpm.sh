#!/bin/sh
# Seals a secret in the state of a guest's TPM, or unseals it. Run it on a lab host.
#
#   tpm.sh seal   STATE-FILE HANDLE SECRET
#   tpm.sh unseal STATE-FILE HANDLE
#
# QEMU has the only connection to the guest's swtpm, so this works on a copy of the state with an
# swtpm of its own. "seal" then replaces the state file as swtpm does; stop the guest's CPUs first.
# PASSWORD_FILE has the value of the libvirt secret, if the state is encrypted.
set -eu
verb=$1 state=$2 handle=$3
work=$(mktemp -d /run/tpm.XXXXXX)
cp "$state" "$work/"
cd "$work"
swtpm socket --tpm2 --tpmstate dir="$work" --flags not-need-init,startup-clear \
    --server type=tcp,port=2321 --ctrl type=tcp,port=2322 --daemon --pid file="$work/pid" \
    ${PASSWORD_FILE:+--key pwdfile="$PASSWORD_FILE",mode=aes-256-cbc}
trap 'swtpm_ioctl --tcp :2322 -s; rm -r "$work"' EXIT
export TPM2TOOLS_TCTI=swtpm:port=2321
if [ "$verb" = unseal ]; then
    tpm2_unseal -c "$handle"
    exit
fi
tpm2_createprimary -Q -G ecc -c primary
printf %s "$4" | tpm2_create -Q -C primary -i - -u public -r private -a 'fixedtpm|fixedparent|userwithauth|noda'
tpm2_flushcontext -t
tpm2_load -Q -C primary -u public -r private -c sealed
tpm2_flushcontext -t
tpm2_evictcontrol -Q -c sealed "$handle"
tpm2_shutdown -c
cp -p "$state" "$state.new"
cat "${state##*/}" > "$state.new"
mv "$state.new" "$state"
