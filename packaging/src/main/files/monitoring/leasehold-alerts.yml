# SPDX-License-Identifier: Apache-2.0
# Alert rules for Prometheus. What to do: docs/reference/runbook.md.
groups:
  - name: leasehold
    rules:
      - alert: LeaseholdLeaseAtRisk
        expr: leasehold_renewal_age_seconds > 4 * leasehold_io_timeout_seconds
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has renewed nothing in {{ $labels.lockspace }} for half of its time'
          description: 'In {{ with printf "leasehold_lease_remaining_seconds{instance=%q,lockspace=%q}" $labels.instance $labels.lockspace | query }}{{ . | first | value | humanizeDuration }}{{ end }} its guests are stopped.'
          runbook: docs/reference/runbook.md, lease_at_risk
      - alert: LeaseholdLeaseLost
        expr: increase(leasehold_events_total{event="lease_lost"}[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has lost its leases; its guests were stopped'
          runbook: docs/reference/runbook.md, lease_lost
      # As long as it is so: after a loss until the host has joined again.
      - alert: LeaseholdNotProtected
        expr: leasehold_protected == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'guests of {{ $labels.instance }} are in danger, or none can be started'
          description: '"leasehold status" there says why, and what to do.'
          runbook: docs/reference/runbook.md
      # A target that does not answer, of a job that had Leasehold's metrics in the last week.
      - alert: LeaseholdDaemonDown
        expr: up == 0 and on (job) group by (job) (last_over_time(leasehold_info[1w:10m]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'the daemon of {{ $labels.instance }} does not answer, or the host is down'
          description: 'If guests run there, nobody renews their leases: "leasehold status" there says until when the daemon must be started.'
          runbook: docs/reference/runbook.md
      - alert: LeaseholdHostIdConflict
        expr: increase(leasehold_events_total{event="host_id_conflict"}[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: 'another host uses the host id of {{ $labels.instance }}'
          runbook: docs/reference/runbook.md, host_id_conflict
      - alert: LeaseholdHolderStuck
        expr: increase(leasehold_events_total{event="holder_stuck"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: 'a guest without a lease cannot be stopped on {{ $labels.instance }}'
          runbook: docs/reference/runbook.md, holder_stuck
      - alert: LeaseholdLeaseTakenOver
        expr: increase(leasehold_events_total{event="lease_taken_over"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has taken leases over from a host that is gone'
          runbook: docs/reference/runbook.md, lease_taken_over
      - alert: LeaseholdUnknownFormat
        expr: increase(leasehold_events_total{event="unknown_lease_format"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} meets leases of a newer version'
          runbook: docs/reference/runbook.md, unknown_lease_format
      - alert: LeaseholdHostSilent
        expr: max by (lockspace, host) (leasehold_host_missing{state="silent"}) > 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: 'host {{ $labels.host }} is unresponsive in {{ $labels.lockspace }}'
          runbook: docs/reference/runbook.md, host_silent
      # Until it has joined again, or it is confirmed as fenced: leasehold fenced HOST.
      - alert: LeaseholdHostDead
        expr: max by (lockspace, host) (leasehold_host_missing{state="dead"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'host {{ $labels.host }} is dead, and its disks are free; run leasehold status to see which of its guests are down, and what to do'
          runbook: docs/reference/runbook.md, host_dead
      - alert: LeaseholdGuestDown
        expr: leasehold_guests_down > 0
        labels: {severity: critical}
        annotations:
          summary: 'a guest of a dead host is down, and {{ $labels.instance }} does not start it'
          runbook: docs/reference/runbook.md, guest_down
      - alert: LeaseholdStorageSlow
        expr: leasehold_renewal_read_seconds + leasehold_renewal_write_seconds > 0.25 * leasehold_io_timeout_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'renewals of {{ $labels.instance }} take more than a quarter of the io timeout'
          runbook: docs/reference/runbook.md, renewal_failed
      - alert: LeaseholdStorageHangs
        expr: sum by (instance, kind) (increase(leasehold_io_total{outcome="unknown"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'reads or writes of {{ $labels.instance }} missed their deadline'
          runbook: docs/reference/runbook.md, renewal_failed
      - alert: LeaseholdNoWatchdog
        expr: leasehold_watchdog_protects == 0 and on (instance) max by (instance) (leasehold_lockspace_joined) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'no watchdog resets {{ $labels.instance }} if its storage fails and a guest hangs'
          runbook: docs/internals/safety.md
