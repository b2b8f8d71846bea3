# SPDX-License-Identifier: Apache-2.0
# For "promtool test rules", beside a copy of the rules that are shipped.
rule_files: [leasehold-alerts.yml]
evaluation_interval: 10s
tests:
  - name: a renewal that does not come
    interval: 10s
    input_series:
      - series: leasehold_io_timeout_seconds{instance="kvm1", lockspace="LS"}
        values: '10x100'
      - series: leasehold_renewal_age_seconds{instance="kvm1", lockspace="LS"}
        values: '10 20 10 20 30 40 41 51'
      - series: leasehold_lease_remaining_seconds{instance="kvm1", lockspace="LS"}
        values: '70 60 70 60 50 40 39 29'
    alert_rule_test:
      - {alertname: LeaseholdLeaseAtRisk, eval_time: 50s, exp_alerts: []} # 4 io timeouts exactly
      - alertname: LeaseholdLeaseAtRisk
        eval_time: 60s
        exp_alerts:
          - exp_labels: {severity: critical, instance: kvm1, lockspace: LS}
            exp_annotations:
              summary: kvm1 has renewed nothing in LS for half of its time
              description: In 39s its guests are stopped.
              runbook: docs/reference/runbook.md, lease_at_risk

  - name: events, once each at the second minute
    interval: 1m
    input_series:
      - series: leasehold_events_total{instance="kvm1", event="lease_lost"}
        values: '0 0 1x70'
      - series: leasehold_events_total{instance="kvm1", event="host_id_conflict"}
        values: '0 0 1x60'
      - series: leasehold_events_total{instance="kvm1", event="holder_stuck"}
        values: '0 0 1x60'
      - series: leasehold_events_total{instance="kvm1", event="lease_taken_over"}
        values: '0 0 1x60'
      - series: leasehold_events_total{instance="kvm1", event="unknown_lease_format"}
        values: '0 0 1x60'
      - series: leasehold_events_total{instance="kvm1", event="lockspace_joined"}
        values: '0 0 1x60'
    alert_rule_test:
      - {alertname: LeaseholdLeaseLost, eval_time: 1m, exp_alerts: []}
      - alertname: LeaseholdLeaseLost
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, instance: kvm1, event: lease_lost}
            exp_annotations:
              summary: kvm1 has lost its leases; its guests were stopped
              runbook: docs/reference/runbook.md, lease_lost
      - {alertname: LeaseholdLeaseLost, eval_time: 62m, exp_alerts: []} # an hour later it is over
      - {alertname: LeaseholdHostIdConflict, eval_time: 1m, exp_alerts: []}
      - alertname: LeaseholdHostIdConflict
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, instance: kvm1, event: host_id_conflict}
            exp_annotations:
              summary: another host uses the host id of kvm1
              runbook: docs/reference/runbook.md, host_id_conflict
      - {alertname: LeaseholdHolderStuck, eval_time: 1m, exp_alerts: []}
      - alertname: LeaseholdHolderStuck
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, instance: kvm1, event: holder_stuck}
            exp_annotations:
              summary: a guest without a lease cannot be stopped on kvm1
              runbook: docs/reference/runbook.md, holder_stuck
      - {alertname: LeaseholdLeaseTakenOver, eval_time: 1m, exp_alerts: []}
      - alertname: LeaseholdLeaseTakenOver
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, instance: kvm1, event: lease_taken_over}
            exp_annotations:
              summary: kvm1 has taken leases over from a host that is gone
              runbook: docs/reference/runbook.md, lease_taken_over
      - {alertname: LeaseholdUnknownFormat, eval_time: 1m, exp_alerts: []}
      - alertname: LeaseholdUnknownFormat
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, instance: kvm1, event: unknown_lease_format}
            exp_annotations:
              summary: kvm1 meets leases of a newer version
              runbook: docs/reference/runbook.md, unknown_lease_format

  - name: a host that two others see go silent, then dead, until it comes back
    interval: 10s
    input_series:
      - series: leasehold_host_missing{instance="kvm1", lockspace="LS", host="kvm3", state="silent"}
        values: '_ _ 1x9 stale'
      - series: leasehold_host_missing{instance="kvm2", lockspace="LS", host="kvm3", state="silent"}
        values: '_ _ _ 1x9 stale'
      - series: leasehold_host_missing{instance="kvm1", lockspace="LS", host="kvm3", state="dead"}
        values: '_x11 1x900 stale'
      - series: leasehold_host_missing{instance="kvm2", lockspace="LS", host="kvm3", state="dead"}
        values: '_x12 1x900 stale'
    alert_rule_test:
      - {alertname: LeaseholdHostSilent, eval_time: 40s, exp_alerts: []} # not for long enough
      - alertname: LeaseholdHostSilent
        eval_time: 50s
        exp_alerts:
          - exp_labels: {severity: warning, lockspace: LS, host: kvm3}
            exp_annotations:
              summary: host kvm3 is unresponsive in LS
              runbook: docs/reference/runbook.md, host_silent
      - {alertname: LeaseholdHostDead, eval_time: 100s, exp_alerts: []}
      - {alertname: LeaseholdHostSilent, eval_time: 140s, exp_alerts: []}
      - alertname: LeaseholdHostDead
        eval_time: 130s
        exp_alerts: &dead
          - exp_labels: {severity: critical, lockspace: LS, host: kvm3}
            exp_annotations:
              summary: host kvm3 is dead, and its disks are free; run leasehold status to see which of its guests are down, and what to do
              runbook: docs/reference/runbook.md, host_dead
      - {alertname: LeaseholdHostDead, eval_time: 2h, exp_alerts: *dead}
      - {alertname: LeaseholdHostDead, eval_time: 3h, exp_alerts: []}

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
              runbook: docs/reference/runbook.md
          - exp_labels: {severity: critical, job: alone, instance: kvm3}
            exp_annotations:
              summary: the daemon of kvm3 does not answer, or the host is down
              description: 'If guests run there, nobody renews their leases: "leasehold status" there says until when the daemon must be started.'
              runbook: docs/reference/runbook.md
      - {alertname: LeaseholdDaemonDown, eval_time: 6h, exp_alerts: *down}

  - name: a host whose guests are in danger
    interval: 30s
    input_series:
      - series: leasehold_protected{instance="kvm1"}
        values: '1 0x200 1x10'
      - series: leasehold_protected{instance="kvm2"}
        values: '1x211'
    alert_rule_test:
      - {alertname: LeaseholdNotProtected, eval_time: 1m, exp_alerts: []}
      - alertname: LeaseholdNotProtected
        eval_time: 90s
        exp_alerts: &danger
          - exp_labels: {severity: critical, instance: kvm1}
            exp_annotations:
              summary: guests of kvm1 are in danger, or none can be started
              description: '"leasehold status" there says why, and what to do.'
              runbook: docs/reference/runbook.md
      - {alertname: LeaseholdNotProtected, eval_time: 100m, exp_alerts: *danger}
      - {alertname: LeaseholdNotProtected, eval_time: 101m, exp_alerts: []}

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
              runbook: docs/reference/runbook.md, renewal_failed
      - {alertname: LeaseholdStorageHangs, eval_time: 1m, exp_alerts: []}
      - alertname: LeaseholdStorageHangs
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, instance: kvm2, kind: file}
            exp_annotations:
              summary: reads or writes of kvm2 missed their deadline
              runbook: docs/reference/runbook.md, renewal_failed

  - name: a lost guest is not started
    interval: 1m
    input_series:
      - series: leasehold_guests_down{instance="kvm2"}
        values: '0 0 1x30'
    alert_rule_test:
      - {alertname: LeaseholdGuestDown, eval_time: 1m, exp_alerts: []}
      - alertname: LeaseholdGuestDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, instance: kvm2}
            exp_annotations:
              summary: a guest of a dead host is down, and kvm2 does not start it
              runbook: docs/reference/runbook.md, guest_down

  - name: only who has joined needs a watchdog
    interval: 5m
    input_series:
      - series: leasehold_watchdog_protects{instance="kvm1"}
        values: '0x600'
      - series: leasehold_lockspace_joined{instance="kvm1", lockspace="LS"}
        values: '1x600'
      - series: leasehold_watchdog_protects{instance="kvm2"}
        values: '1x600'
      - series: leasehold_lockspace_joined{instance="kvm2", lockspace="LS"}
        values: '1x600'
      - series: leasehold_watchdog_protects{instance="kvm3"}
        values: '0x600'
    alert_rule_test:
      - {alertname: LeaseholdNoWatchdog, eval_time: 5m, exp_alerts: []}
      - alertname: LeaseholdNoWatchdog
        eval_time: 10m
        exp_alerts: &unguarded
          - exp_labels: {severity: warning, instance: kvm1}
            exp_annotations:
              summary: no watchdog resets kvm1 if its storage fails and a guest hangs
              runbook: docs/internals/safety.md
      - {alertname: LeaseholdNoWatchdog, eval_time: 6h, exp_alerts: *unguarded}
