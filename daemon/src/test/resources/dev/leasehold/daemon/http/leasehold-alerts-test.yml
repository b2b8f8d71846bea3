# SPDX-License-Identifier: Apache-2.0
# For "promtool test rules", beside a copy of the rules that are shipped.
rule_files: [leasehold-alerts.yml]
evaluation_interval: 10s
tests:
  - name: problems alert while they last, unless they are notices or muted
    interval: 10s
    input_series:
      - series: leasehold_problem{instance="kvm1", kind="guest_down", subject="web1", severity="critical", muted="false"}
        values: '_ 1x20 stale'
      - series: leasehold_problem{instance="kvm1", kind="guest_down", subject="db2", severity="critical", muted="true"}
        values: '1x40'
      - series: leasehold_problem{instance="kvm1", kind="no_watchdog", severity="warning", muted="false"}
        values: '1x40'
      - series: leasehold_problem{instance="kvm1", kind="host_offline", subject="kvm3", severity="warning", muted="true"}
        values: '1x40'
      - series: leasehold_problem{instance="kvm1", kind="host_drained", subject="kvm2", severity="notice", muted="false"}
        values: '1x40'
    alert_rule_test:
      - {alertname: LeaseholdCritical, eval_time: 10s, exp_alerts: []}
      - alertname: LeaseholdCritical
        eval_time: 20s
        exp_alerts:
          - exp_labels: {severity: critical, instance: kvm1, kind: guest_down, subject: web1}
            exp_annotations:
              summary: kvm1 reports guest_down for web1
              description: '"leasehold status" there says what to do.'
              runbook: docs/guide/troubleshooting.md, guest_down
      - {alertname: LeaseholdCritical, eval_time: 4m, exp_alerts: []}
      - {alertname: LeaseholdWarning, eval_time: 50s, exp_alerts: []}
      - alertname: LeaseholdWarning
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, instance: kvm1, kind: no_watchdog}
            exp_annotations:
              summary: kvm1 reports no_watchdog
              description: '"leasehold status" there says what to do.'
              runbook: docs/guide/troubleshooting.md, no_watchdog

  - name: events, once each at the second minute
    interval: 1m
    input_series:
      - series: leasehold_events_total{instance="kvm1", event="lease_taken_over"}
        values: '0 0 1x60'
      - series: leasehold_events_total{instance="kvm1", event="unknown_lease_format"}
        values: '0 0 1x60'
      - series: leasehold_events_total{instance="kvm1", event="lockspace_joined"}
        values: '0 0 1x60'
    alert_rule_test:
      - {alertname: LeaseholdLeaseTakenOver, eval_time: 1m, exp_alerts: []}
      - alertname: LeaseholdLeaseTakenOver
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, instance: kvm1, event: lease_taken_over}
            exp_annotations:
              summary: kvm1 has taken leases over from a host that is gone
              runbook: docs/guide/troubleshooting.md, lease_taken_over
      - {alertname: LeaseholdUnknownFormat, eval_time: 1m, exp_alerts: []}
      - alertname: LeaseholdUnknownFormat
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, instance: kvm1, event: unknown_lease_format}
            exp_annotations:
              summary: kvm1 meets leases of a newer version
              runbook: docs/guide/troubleshooting.md, unknown_lease_format

  - name: a host without HA is dead until it comes back, beside a dead host with HA
    interval: 1m
    input_series:
      - series: leasehold_host_missing{instance="kvm1", lockspace="LS", host="kvm3", state="dead"}
        values: '1x9 stale'
      - series: leasehold_host_missing{instance="kvm1", lockspace="LS", host="kvm4", state="dead"}
        values: '1x20'
      - series: leasehold_host_offline{instance="kvm1", host="kvm4"}
        values: '1x20'
    alert_rule_test:
      - alertname: LeaseholdHostDead
        eval_time: 9m
        exp_alerts:
          - exp_labels: {severity: critical, lockspace: LS, host: kvm3}
            exp_annotations:
              summary: host kvm3 is dead; run leasehold status to see which of its guests are down, and what to do
              runbook: docs/guide/troubleshooting.md, host_dead
      - {alertname: LeaseholdHostDead, eval_time: 11m, exp_alerts: []}

  - name: a daemon that is down, beside others of its job and one of another
    interval: 1m
    input_series:
      - series: up{job="kvm", instance="kvm1"}
        values: '1x400'
      - series: up{job="kvm", instance="kvm2"}
        values: '1 0x400'
      - series: up{job="node", instance="kvm2:9100"}
        values: '0x400'
      - series: leasehold_info{job="kvm", instance="kvm1", version="1", host="kvm1"}
        values: '1x400'
      - series: up{job="alone", instance="kvm3"}
        values: '1 0x400'
      - series: leasehold_info{job="alone", instance="kvm3", version="1", host="kvm3"}
        values: '1 stale'
    alert_rule_test:
      - {alertname: LeaseholdDaemonDown, eval_time: 1m, exp_alerts: []} # a restart
      - alertname: LeaseholdDaemonDown
        eval_time: 2m
        exp_alerts: &down
          - exp_labels: {severity: critical, job: kvm, instance: kvm2}
            exp_annotations:
              summary: the daemon of kvm2 does not answer, or the host is down
              description: 'If guests run there, nobody renews their leases: "leasehold status" there says until when the daemon must be started.'
              runbook: docs/guide/troubleshooting.md
          - exp_labels: {severity: critical, job: alone, instance: kvm3}
            exp_annotations:
              summary: the daemon of kvm3 does not answer, or the host is down
              description: 'If guests run there, nobody renews their leases: "leasehold status" there says until when the daemon must be started.'
              runbook: docs/guide/troubleshooting.md
      - {alertname: LeaseholdDaemonDown, eval_time: 6h, exp_alerts: *down}

  - name: slow storage on one host, transfers that hang on the other
    interval: 1m
    input_series:
      - series: leasehold_io_timeout_seconds{instance="kvm1", lockspace="LS"}
        values: '10x30'
      - series: leasehold_renewal_read_seconds{instance="kvm1", lockspace="LS"}
        values: '0.1 0.1 2x30'
      - series: leasehold_renewal_write_seconds{instance="kvm1", lockspace="LS"}
        values: '0.1 0.1 0.6x30'
      - series: leasehold_io_timeout_seconds{instance="kvm2", lockspace="LS"}
        values: '10x30'
      - series: leasehold_renewal_read_seconds{instance="kvm2", lockspace="LS"}
        values: '2x30'
      - series: leasehold_renewal_write_seconds{instance="kvm2", lockspace="LS"}
        values: '0.5x30'
      - series: leasehold_io_total{instance="kvm2", kind="file", operation="read", outcome="unknown"}
        values: '0 0 1x30'
      - series: leasehold_io_total{instance="kvm2", kind="file", operation="write", outcome="unknown"}
        values: '0x30'
      - series: leasehold_io_total{instance="kvm1", kind="file", operation="write", outcome="done"}
        values: '0+100x30'
    alert_rule_test:
      - {alertname: LeaseholdStorageSlow, eval_time: 6m, exp_alerts: []}
      - alertname: LeaseholdStorageSlow
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, instance: kvm1, lockspace: LS}
            exp_annotations:
              summary: renewals of kvm1 take more than a quarter of the io timeout
              runbook: docs/guide/troubleshooting.md, renewal_failed
      - {alertname: LeaseholdStorageHangs, eval_time: 1m, exp_alerts: []}
      - alertname: LeaseholdStorageHangs
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, instance: kvm2, kind: file}
            exp_annotations:
              summary: reads or writes of kvm2 missed their deadline
              runbook: docs/guide/troubleshooting.md, renewal_failed
