# Unit tests for "promtool test rules". render.test.ts runs them.
rule_files: [../../../../deploy/helm/bulrush/files/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a healthy install fires nothing, whatever the scrape jobs are called
    interval: 1m
    input_series:
      - {series: 'bulrush_typha_ready{job="pods", instance="typha"}', values: 1+0x90}
      - {series: 'bulrush_typha_kind_in_sync{job="pods", instance="typha", kind="KubernetesAdminNetworkPolicy"}', values: 1+0x90}
      - {series: 'bulrush_typha_certificate_expiry_timestamp_seconds{job="pods", instance="typha"}', values: 31536000+0x90}
      - {series: bulrush_manager_problems, values: 1 0+0x89}
      - {series: 'felix_resync_state{job="pods", instance="a"}', values: 1 2 3+0x88}
      - {series: 'bulrush_source_connected{job="pods", instance="a"}', values: 0 1+0x89}
      # A protection problem that clears quickly, as after a reboot, must not fire an alert.
      - {series: 'bulrush_agent_protection_problems{job="pods", instance="a", kind="UnprotectedPod"}', values: 0 3 3 0+0x87}
      - {series: 'process_resident_memory_bytes{job="pods", instance="database"}', values: 8000000000+0x90}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[90m])
        eval_time: 90m
        exp_samples: []

  - name: a pod that stays blocked fires an alert, and a degraded identity does not
    interval: 1m
    input_series:
      - {series: bulrush_manager_problems, values: 0+0x20}
      - {series: bulrush_typha_ready, values: 1+0x10}
      - {series: 'bulrush_agent_pod_notices{instance="a", kind="BlockedPod"}', values: 1+0x10}
      - {series: 'bulrush_agent_pod_notices{instance="b", kind="DegradedIdentity"}', values: 9+0x10}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="PodsBlocked", instance="a"}', value: 1}

  - name: a lasting disconnection fires for its agent, and a refused address fires once for the cluster
    interval: 1m
    input_series:
      - {series: bulrush_manager_problems, values: 0+0x20}
      - {series: bulrush_typha_ready, values: 1+0x20}
      - {series: 'bulrush_source_connected{instance="a"}', values: 1 0+0x19}
      - {series: 'bulrush_source_connected{instance="b"}', values: 0+0x8 1+0x11}
      - {series: 'bulrush_agent_pod_notices{instance="a", kind="AddressRefused"}', values: 1+0x20}
      - {series: 'bulrush_agent_pod_notices{instance="b", kind="AddressRefused"}', values: 1+0x20}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="AgentDisconnected", instance="a"}', value: 1}
          - {labels: '{alertname="AddressRefused"}', value: 1}

  - name: a lasting address conflict fires one alert, however many replicas report it
    interval: 1m
    input_series:
      - {series: bulrush_typha_ready, values: 1+0x10}
      - {series: 'bulrush_typha_address_conflicts{instance="a", kind="Node", name="x"}', values: 2+0x10}
      - {series: 'bulrush_typha_address_conflicts{instance="b", kind="Node", name="x"}', values: 2+0x10}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - expr: count by (alertname, name) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="AddressConflict", name="x"}', value: 1}

  - name: each lasting protection problem fires exactly one alert, which resolves with it
    interval: 1m
    input_series:
      - {series: bulrush_manager_problems, values: 0+0x20}
      - {series: bulrush_typha_ready, values: 1+0x10}
      - {series: 'bulrush_agent_protection_problems{instance="a", kind="UnprotectedPod"}', values: 2+0x4 0}
      - {series: 'bulrush_agent_protection_problems{instance="b", kind="TunnelUnavailable"}', values: 1+0x4 0}
      - {series: 'bulrush_agent_protection_problems{instance="c", kind="ForwardingBlocked"}', values: 1+0x4 0}
      - {series: 'bulrush_agent_protection_problems{instance="d", kind="LeftoverRules"}', values: 1+0x4 0}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="PodsUnprotected", instance="a"}', value: 1}
          - {labels: '{alertname="TunnelUnavailable", instance="b"}', value: 1}
          - {labels: '{alertname="PodForwardingBlocked", instance="c"}', value: 1}
          - {labels: '{alertname="AgentProtectionProblem", instance="d"}', value: 1}
      - {expr: ALERTS, eval_time: 6m, exp_samples: []}
    alert_rule_test:
      - alertname: PodsUnprotected
        eval_time: 3m
        exp_alerts:
          - exp_labels: {instance: a, kind: UnprotectedPod, severity: critical}
            exp_annotations:
              summary: Network policy is not enforced for 2 pod(s) on a.
              description: >-
                The agent's log names the pods. Attach them with a veth-based CNI plugin and recreate them.
              runbook_url: docs/how-to/troubleshooting.md#podsunprotected

  - name: a missing Typha and an oversized agent fire
    interval: 1m
    input_series:
      - {series: bulrush_typha_ready, values: 1 1 stale}
      - {series: 'felix_resync_state{job="pods", instance="a"}', values: 3+0x40}
      - {series: 'process_resident_memory_bytes{job="pods", instance="a"}', values: 2000000000+0x40}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="TyphaDown"}', value: 1}
          - {labels: '{alertname="ManagerDown"}', value: 1}
          - {labels: '{alertname="AgentHighMemoryUsage"}', value: 1}

  - name: a dead BGP peer fires once, and a restarting one does not fire
    interval: 1m
    input_series:
      - {series: 'bulrush_bgp_session_up{instance="a", peer="192.0.2.1"}', values: 0+0x10}
      - {series: 'bulrush_bgp_session_up{instance="b", peer="192.0.2.1"}', values: 0+0x10}
      - {series: 'bulrush_bgp_session_up{instance="a", peer="192.0.2.2"}', values: 1+0x8 0 0}
    promql_expr_test:
      - expr: count by (peer) (ALERTS{alertname="BGPSessionDown", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{peer="192.0.2.1"}', value: 1}

  - name: an upgrade, a rollout, a scale-up, a powered-off node and a shadow agent fire no critical alert
    interval: 1m
    input_series:
      # A replica serves while its replacement lists for 8 minutes.
      - {series: 'bulrush_typha_ready{instance="old"}', values: 1x9 stale}
      - {series: 'bulrush_typha_datastore_current{instance="old"}', values: 1x9 stale}
      - {series: 'bulrush_typha_ready{instance="a"}', values: 0x8 1x30}
      - {series: 'bulrush_typha_datastore_current{instance="a"}', values: 0x8 1x30}
      - {series: 'bulrush_typha_node_agent_problem{instance="a", node="restarts", reason="missing"}', values: _x12 1x3 stale}
      - {series: 'bulrush_typha_node_agent_problem{instance="a", node="off", reason="missing"}', values: _x12 1 1 stale}
      - {series: 'bulrush_typha_node_agent_problem{instance="a", node="off", reason="unreachable"}', values: _x14 1x20}
      - {series: 'bulrush_typha_node_agent_problem{instance="a", node="new", reason="new"}', values: 1x35}
      - {series: 'bulrush_typha_node_agent_problem{instance="a", node="shadow", reason="shadow"}', values: 1x35}
      - {series: 'bulrush_agent_shadow_denied_connections{instance="shadow"}', values: 0x35}
      - {series: 'bulrush_agent_protection_problems{instance="shadow", kind="LeftoverRules"}', values: 1x35}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing", severity="critical"}[30m])', eval_time: 30m, exp_samples: []}

  - name: a node fires once if no ready replica sees its agent, and an unprotected pod is named
    interval: 1m
    input_series:
      - {series: 'bulrush_typha_ready{instance="a"}', values: 1x10}
      - {series: 'bulrush_typha_ready{instance="b"}', values: 1x10}
      - {series: 'bulrush_typha_ready{instance="stale"}', values: 0x10}
      - {series: 'bulrush_typha_node_agent_problem{instance="a", node="dead", reason="missing"}', values: 1x10}
      - {series: 'bulrush_typha_node_agent_problem{instance="b", node="dead", reason="unknown"}', values: 1x10}
      - {series: 'bulrush_typha_node_agent_problem{instance="b", node="on-a", reason="unknown"}', values: 1x10}
      - {series: 'bulrush_typha_node_agent_problem{instance="stale", node="on-a", reason="missing"}', values: 1x10}
      - {series: 'bulrush_agent_protection_problems{instance="n", kind="UnprotectedPod"}', values: 1x10}
      - {series: 'bulrush_agent_unprotected_pod_info{instance="n", workload="shop/db"}', values: 1x10}
    promql_expr_test:
      - expr: count by (node) (ALERTS{alertname="AgentMissing", alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{node="dead"}', value: 1}]
    alert_rule_test:
      - alertname: PodsUnprotected
        eval_time: 3m
        exp_alerts:
          - exp_labels: {instance: "n", kind: UnprotectedPod, severity: critical}
            exp_annotations:
              summary: Network policy is not enforced for 1 pod(s) on n.
              description: >-
                shop/db is unprotected. The agent's log names the pods. Attach them with a veth-based CNI plugin and recreate them.
              runbook_url: docs/how-to/troubleshooting.md#podsunprotected

  - name: an agent's crash loop fires, however often it briefly connects, and the alert resolves after it
    interval: 1m
    input_series:
      - {series: 'bulrush_typha_ready{instance="a"}', values: 1x50}
      - {series: 'bulrush_typha_node_agent_problem{instance="a", node="loop", reason="missing"}', values: 1x3 stale 1x3 stale 1x3 stale 1x3 stale 1x3 stale 1x3 stale}
      - {series: 'bulrush_typha_node_agent_problem{instance="a", node="slow", reason="missing"}', values: 1x2 stale _ 1x2 stale _ 1x2 stale _ 1x2 stale _ 1x2 stale _ 1x2 stale}
      - {series: 'bulrush_typha_node_agent_problem{instance="a", node="slow", reason="lagging"}', values: _x3 1 1 stale _x2 1 1 stale _x2 1 1 stale _x2 1 1 stale _x2 1 1 stale}
      - {series: 'bulrush_typha_node_agent_problem{instance="a", node="two-rollouts", reason="missing"}', values: _x15 1x3 stale 1x3 stale}
    promql_expr_test:
      - expr: count by (node) (ALERTS{alertname="AgentMissing", alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{node="loop"}', value: 1}
          - {labels: '{node="slow"}', value: 1}
      - {expr: 'count_over_time(ALERTS{node="two-rollouts", alertstate="firing"}[35m])', eval_time: 35m, exp_samples: []}
      - {expr: 'ALERTS{alertname="AgentMissing"}', eval_time: 35m, exp_samples: []}

  - name: a crash loop of the only Typha fires
    interval: 1m
    input_series:
      - {series: bulrush_typha_ready, values: 1x20 stale _x3 1 stale _x3 1 stale _x3 1 stale _x3 1 stale _x3 1 stale _x3}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="TyphaDown", alertstate="firing"})', eval_time: 45m, exp_samples: [{labels: '{}', value: 1}]}

  - name: a slow first start of Typha, and a restart soon after it, do not fire
    interval: 1m
    input_series:
      - {series: bulrush_typha_ready, values: _x3 1x2 stale 1x30}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertname="TyphaDown", alertstate="firing"}[30m])', eval_time: 30m, exp_samples: []}

  - name: a paused node fires while Typha is down, and pods without an agent fire
    interval: 1m
    input_series:
      - {series: 'bulrush_typha_ready{instance="a"}', values: 1x20 stale}
      - {series: 'bulrush_typha_node_agent_problem{instance="a", node="gpu", reason="excluded"}', values: 1x20 stale}
      - {series: 'bulrush_agent_pod_notices{instance="n", kind="EnforcementPaused"}', values: 0x20 1x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="NodesExcluded", alertstate="firing"})', eval_time: 16m, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: 'ALERTS{alertname="EnforcementPaused"}', eval_time: 16m, exp_samples: []}
      - {expr: 'count(ALERTS{alertname="EnforcementPaused", alertstate="firing"})', eval_time: 28m, exp_samples: [{labels: '{}', value: 1}]}
