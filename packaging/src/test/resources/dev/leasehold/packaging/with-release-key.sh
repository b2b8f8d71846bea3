# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# with-release-key.sh COMMAND...: runs the command with a new signing key, and prints the public key.
GNUPGHOME=$(mktemp -d) || exit
export GNUPGHOME KEY=test@leasehold.invalid
trap 'gpgconf --kill all; rm -rf "$GNUPGHOME"' EXIT
gpg --quiet --batch --passphrase '' --quick-generate-key $KEY rsa3072 sign &&
  env "$@" && gpg --armor --export $KEY
