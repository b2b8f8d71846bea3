# SPDX-License-Identifier: Apache-2.0
# Runs the parts of .ci/run side by side for each change. At night, and on request, it also runs the long runs and the
# release gate (docs/internals/testing.md).
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        # The part "tests" runs the tests of an ordinary user, and then those of root.
        part: [tests, checks, simulator]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The tests take Debian's packages from the archive that apt uses, so they run in Debian and not in the runner's Ubuntu.
    # They need the privileges for namespaces, mounts and loop devices. The volumes give them a file system that is no overlay.
    container: &debian
      image: debian:bookworm
      options: --privileged --init --shm-size 2g --volume /dev:/dev --volume /tmp --volume /var/tmp
    steps:
      - &prepare
        name: Install what the checkout and Maven's wrapper need
        run: |
          apt-get update -qq
          apt-get install -qq -y --no-install-recommends ca-certificates curl git unzip
          git config --system --add safe.directory '*'
      - &checkout
        uses: actions/checkout@v5
        with:
          # The tests of an upgrade build the previous version from the history.
          fetch-depth: 0
          persist-credentials: false
      - &java
        uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - run: .ci/run ${{ matrix.part }}
      - name: Pack the reports
        if: failure()
        run: find target/ci /var/tmp/leasehold-ci.* -name '*.tsv' -o -name surefire-reports | tar -czf reports.tar.gz -T -
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: reports-${{ matrix.part }}
          path: reports.tar.gz

  long-runs:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container: *debian
    steps:
      - *prepare
      - *checkout
      - *java
      - run: .ci/run install
      - run: apt-get install -qq -y --no-install-recommends virtinst tpm2-tools xorriso dnf gnupg apt-utils createrepo-c
      - run: testing/long-runs
      - name: Pack the reports
        if: failure()
        run: find . -name surefire-reports | tar -czf reports.tar.gz -T -
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: reports-long-runs
          path: reports.tar.gz

  release-gate:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    # The gate needs 8 GB of memory and 30 GB of disk.
    runs-on: ${{ vars.GATE_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 240
    container: *debian
    env:
      # The gate has never been tried with KVM, which it would choose on a runner that has it.
      MACHINES: uml
    steps:
      - *prepare
      - *checkout
      - *java
      - run: .ci/run install
      - run: apt-get install -qq -y --no-install-recommends openssh-client make flex bison bc mtools perl python3-pyghmi
      - run: testing/lab/stock.sh
      - name: Pack the logs, without the disk images
        if: failure()
        run: find testing/lab/target/stock/[0-9]*-* -type f -size -20M | tar -czf reports.tar.gz -T -
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: reports-release-gate
          path: reports.tar.gz
