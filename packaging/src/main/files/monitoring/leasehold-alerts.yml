# SPDX-License-Identifier: Apache-2.0
# Alert rules for Prometheus. What to do: docs/guide/troubleshooting.md.
groups:
  - name: leasehold
    rules:
      # The daemon decides what is a problem, and how severe it is.
      - alert: LeaseholdCritical
        expr: sum without (severity, muted) (leasehold_problem{severity=~"critical|unknown", muted="false"}) > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} reports {{ $labels.kind }}{{ with $labels.subject }} for {{ . }}{{ end }}'
          description: '"leasehold status" there says what to do.'
          runbook: 'docs/guide/troubleshooting.md, {{ $labels.kind }}'
      - alert: LeaseholdWarning
        expr: sum without (severity, muted) (leasehold_problem{severity="warning", muted="false"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} reports {{ $labels.kind }}{{ with $labels.subject }} for {{ . }}{{ end }}'
          description: '"leasehold status" there says what to do.'
          runbook: 'docs/guide/troubleshooting.md, {{ $labels.kind }}'
      # A target that does not answer, of a job that had Leasehold's metrics in the last week.
      - alert: LeaseholdDaemonDown
        expr: up == 0 and on (job) group by (job) (last_over_time(leasehold_info[1w:10m]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'the daemon of {{ $labels.instance }} does not answer, or the host is down'
          description: 'If guests run there, nobody renews their leases: "leasehold status" there says until when the daemon must be started.'
          runbook: docs/guide/troubleshooting.md
      # A dead member of a cluster is the problem host_offline. For any other host, this alert lasts until it has joined again or is fenced.
      - alert: LeaseholdHostDead
        expr: max by (lockspace, host) (leasehold_host_missing{state="dead"}) > 0 unless on (host) leasehold_host_offline
        labels: {severity: critical}
        annotations:
          summary: 'host {{ $labels.host }} is dead; run leasehold status to see which of its guests are down, and what to do'
          runbook: docs/guide/troubleshooting.md, host_dead
      # The remaining rules are about single events and trends, which are not in the list of problems.
      - alert: LeaseholdLeaseTakenOver
        expr: increase(leasehold_events_total{event="lease_taken_over"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has taken leases over from a host that is gone'
          runbook: docs/guide/troubleshooting.md, lease_taken_over
      - alert: LeaseholdUnknownFormat
        expr: increase(leasehold_events_total{event="unknown_lease_format"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} meets leases of a newer version'
          runbook: docs/guide/troubleshooting.md, unknown_lease_format
      - alert: LeaseholdStorageSlow
        expr: leasehold_renewal_read_seconds + leasehold_renewal_write_seconds > 0.25 * leasehold_io_timeout_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'renewals of {{ $labels.instance }} take more than a quarter of the io timeout'
          runbook: docs/guide/troubleshooting.md, renewal_failed
      - alert: LeaseholdStorageHangs
        expr: sum by (instance, kind) (increase(leasehold_io_total{outcome="unknown"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'reads or writes of {{ $labels.instance }} missed their deadline'
          runbook: docs/guide/troubleshooting.md, renewal_failed
