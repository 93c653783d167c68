groups:
  - name: bulrush-typha
    rules:
      - alert: TyphaDown
        # Not up{job=...}: job names depend on how Prometheus discovers its targets.
        expr: absent(bulrush_typha_kind_in_sync)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No Typha answers.
          description: Agents keep enforcing what they have; changes do not reach them. See docs/troubleshooting.md.
      - alert: TyphaKindOutOfOrder
        expr: time() - bulrush_typha_kind_amiss_since_timestamp_seconds > 300
        labels:
          severity: warning
        annotations:
          summary: Typha cannot read or follow {{ $labels.kind }} ({{ $labels.code }}).
          description: On {{ $labels.instance }}, for more than five minutes. Its readiness text says why.
      - alert: TyphaUnusableObjects
        expr: bulrush_typha_unusable_objects > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} objects of the kind {{ $labels.kind }} cannot be used as they are written."
          description: What stands in their place closes and never opens. Typha's log and its admin API name them.
      - alert: TyphaCertificateEndsSoon
        expr: bulrush_typha_certificate_expiry_timestamp_seconds > 0 and bulrush_typha_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The certificate of {{ $labels.instance }} ends in less than 14 days.
      - alert: TyphaCertificateEndsNow
        expr: bulrush_typha_certificate_expiry_timestamp_seconds > 0 and bulrush_typha_certificate_expiry_timestamp_seconds - time() < 86400
        labels:
          severity: critical
        annotations:
          summary: The certificate of {{ $labels.instance }} ends in less than a day.
      - alert: TyphaCertificateNotReloaded
        expr: increase(bulrush_typha_certificate_reloads{result="refused"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: New certificate files of {{ $labels.instance }} were refused; the old ones are served.
      - alert: TyphaOverLimitWithoutRoom
        expr: bulrush_typha_over_limit_without_room == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has more streams than its limit, and no other Typha has room."
          description: Nobody is sent away. More replicas or a higher MaxConnectionsLowerLimit help; see bulrushctl limits.
      - alert: TyphaDropsInCircles
        expr: bulrush_typha_shed_came_back > 5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Streams that {{ $labels.instance }} handed over come back to it."
          description: Clients that cannot reach the other Typhas, or a limit below what the fleet needs; see its log and bulrushctl limits.
      - alert: TyphaRejects
        expr: increase(bulrush_typha_connections_rejected{code="too-many-connections"}[15m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} rejects agents: MaxConnectionsUpperLimit."
      - alert: TyphaClientsRefusedForIdentity
        expr: increase(bulrush_typha_connections_rejected{code="identity"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses clients for their certificate."
          description: The log names rule, certificate and peer; bulrushctl tls-check finds out which side is wrong.
      - alert: TyphaCannotCount
        expr: bulrush_typha_ready_servers < 0 or bulrush_typha_nodes < 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot count Typhas or nodes; its limit is the upper one."
      - alert: TyphaSlowPings
        expr: typha_ping_latency{quantile="0.99"} > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Clients of {{ $labels.instance }} answer pings late, or it asks late.
      - alert: TyphaBreadcrumbsFull
        expr: typha_breadcrumb_size{quantile="0.99"} >= 95
        for: 15m
        labels:
          severity: info
        annotations:
          summary: Breadcrumbs of {{ $labels.instance }} are full; changes come faster than they are sent.
      - alert: PolicySlowToBeInForce
        expr: histogram_quantile(0.99, sum by (le) (rate(bulrush_typha_propagation_seconds_bucket{syncer="felix"}[10m]))) > 5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: One change in a hundred takes longer than 5 s to be in the hosts' kernels.
          description: bulrushctl lag says who is behind.
      - alert: NodeNameUsedTwice
        expr: bulrush_typha_duplicate_clients > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Two agents call themselves by one node name; bulrushctl clients shows them.
  - name: bulrush-agent
    rules:
      - alert: PodsUnprotected
        expr: bulrush_agent_protection_problems{kind="UnprotectedPod"} > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Network policy is not enforced for {{ $value }} pod(s) on {{ $labels.instance }}.
          description: >-
            The agent's log names the pods. Attach them with a veth-based CNI plugin and recreate them.
            See docs/troubleshooting.md#unprotectedpod.
      - alert: TunnelUnavailable
        expr: bulrush_agent_protection_problems{kind="TunnelUnavailable"} > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The agent on {{ $labels.instance }} cannot build a tunnel to the other nodes.
          description: >-
            The agent's log names what is missing. Check the node's address, tunnel address and kernel modules.
            See docs/troubleshooting.md#tunnelunavailable.
      - alert: PodForwardingBlocked
        expr: bulrush_agent_protection_problems{kind="ForwardingBlocked"} > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Another firewall on {{ $labels.instance }} drops forwarded pod traffic.
          description: >-
            The agent's log names the chain. Accept traffic from and to the pod CIDRs in that chain.
            See docs/troubleshooting.md#forwardingblocked.
      - alert: AgentProtectionProblem
        expr: bulrush_agent_protection_problems{kind!~"UnprotectedPod|TunnelUnavailable|ForwardingBlocked"} > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The agent on {{ $labels.instance }} reports {{ $labels.kind }}.
          description: >-
            The agent's log and readiness text give the cause and the remedy.
            See docs/troubleshooting.md#protection-problems.
      - alert: AgentWithoutSource
        expr: bulrush_source_connected == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has had no Typha for ten minutes; it enforces what it had."
      - alert: AgentNotInSync
        expr: felix_resync_state != 3
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is not in sync."
      - alert: AgentCannotProgram
        expr: increase(felix_int_dataplane_failures[10m]) > 5
        labels:
          severity: critical
        annotations:
          summary: The kernel of {{ $labels.instance }} refuses what the agent writes.
      - alert: AgentRepairsDrift
        expr: increase(bulrush_dataplane_drift_total[30m]) > 0
        labels:
          severity: info
        annotations:
          summary: Somebody changes our {{ $labels.kind }} on {{ $labels.instance }}; it was put right.
      - alert: AgentHoldsUpdatesBack
        expr: increase(bulrush_agent_invalid_updates[30m]) > 0
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.instance }} was sent what it could not use as it is; the log names it."
      - alert: AgentMemoryGrows
        expr: process_resident_memory_bytes > 1.5e9 and on (job, instance) felix_resync_state
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The agent on {{ $labels.instance }} has more than 1.5 GB resident.
