# SPDX-License-Identifier: Apache-2.0
# For "promtool test rules": what the numbers at the top of the dashboard say. leasehold-dashboard.yml has one rule for
# each of its queries, made by the test.
rule_files: [leasehold-dashboard.yml]
evaluation_interval: 1m
tests:
  - name: nothing is wrong
    interval: 1m
    input_series:
      - series: up{job="kvm", instance="kvm1"}
        values: '1x9'
      - series: leasehold_info{job="kvm", instance="kvm1"}
        values: '1x9'
      - series: leasehold_protected{job="kvm", instance="kvm1"}
        values: '1x9'
      - series: leasehold_watchdog_protects{job="kvm", instance="kvm1"}
        values: '1x9'
      - series: leasehold_leases_held{job="kvm", instance="kvm1", lockspace="LS", mode="exclusive"}
        values: '7x9'
      - series: leasehold_renewal_age_seconds{job="kvm", instance="kvm1", lockspace="LS"}
        values: '19x9'
      - series: leasehold_io_timeout_seconds{job="kvm", instance="kvm1", lockspace="LS"}
        values: '10x9'
    promql_expr_test:
      - {expr: 'sum(dashboard:hosts_not_protected)', eval_time: 5m, exp_samples: &none [{labels: '{}', value: 0}]}
      - {expr: 'sum(dashboard:hosts_dead)', eval_time: 5m, exp_samples: *none}
      - {expr: 'sum(dashboard:leases_at_risk)', eval_time: 5m, exp_samples: *none}
      - {expr: 'sum(dashboard:no_watchdog)', eval_time: 5m, exp_samples: *none}
      - {expr: 'sum(dashboard:daemons_down)', eval_time: 5m, exp_samples: *none}

  - name: kvm1 has lost its storage, kvm2 has no watchdog, kvm3 is dead
    interval: 1m
    input_series:
      - series: up{job="kvm", instance="kvm1"}
        values: '1x9'
      - series: up{job="kvm", instance="kvm2"}
        values: '1x9'
      - series: up{job="kvm", instance="kvm3"}
        values: '0x9'
      - series: up{job="other", instance="kvm3:9100"}
        values: '0x9'
      - series: leasehold_info{job="kvm", instance="kvm1"}
        values: '1x9'
      - series: leasehold_protected{job="kvm", instance="kvm1"}
        values: '0x9'
      - series: leasehold_protected{job="kvm", instance="kvm2"}
        values: '1x9'
      - series: leasehold_watchdog_protects{job="kvm", instance="kvm1"}
        values: '1x9'
      - series: leasehold_watchdog_protects{job="kvm", instance="kvm2"}
        values: '0x9'
      - series: leasehold_host_missing{job="kvm", instance="kvm1", lockspace="LS", host="kvm3", state="dead"}
        values: '1x9'
      - series: leasehold_host_missing{job="kvm", instance="kvm2", lockspace="LS", host="kvm3", state="dead"}
        values: '1x9'
      - series: leasehold_leases_held{job="kvm", instance="kvm1", lockspace="LS", mode="exclusive"}
        values: '7x9'
      - series: leasehold_leases_held{job="kvm", instance="kvm1", lockspace="LS", mode="shared"}
        values: '2x9'
      - series: leasehold_renewal_age_seconds{job="kvm", instance="kvm1", lockspace="LS"}
        values: '41x9'
      - series: leasehold_io_timeout_seconds{job="kvm", instance="kvm1", lockspace="LS"}
        values: '10x9'
    promql_expr_test:
      - {expr: 'sum(dashboard:hosts_not_protected)', eval_time: 5m, exp_samples: &one [{labels: '{}', value: 1}]}
      - {expr: 'sum(dashboard:hosts_dead)', eval_time: 5m, exp_samples: *one}
      - {expr: 'sum(dashboard:leases_at_risk)', eval_time: 5m, exp_samples: [{labels: '{}', value: 9}]}
      - {expr: 'sum(dashboard:no_watchdog)', eval_time: 5m, exp_samples: *one}
      - {expr: 'sum(dashboard:daemons_down)', eval_time: 5m, exp_samples: *one}
