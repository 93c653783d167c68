# Each runbook_url names the alert's own heading. The chart replaces the page with monitoring.runbookUrl, if that is set.
# Critical means that traffic is, or is about to be, unprotected or cut, or that policy cannot change.
groups:
  - name: bulrush-typha
    rules:
      - alert: TyphaDown
        # Avoids up{job=...}, because job names depend on how Prometheus discovers its targets.
        # The second condition is a crash loop, whose brief recoveries would restart the delay.
        expr: |-
          absent(bulrush_typha_ready == 1)
          or (
            avg_over_time((absent(bulrush_typha_ready == 1) or vector(0))[20m:15s]) > 0.6
            and changes((absent(bulrush_typha_ready == 1) or vector(0))[20m:15s]) >= 4
          )
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No Typha replica is ready, or none is reporting metrics.
          description: >-
            While Typha is down, agents enforce their last known policy. If the cluster has a policy, new pods have no connectivity.
          runbook_url: docs/how-to/troubleshooting.md#typhadown
      - alert: TyphaDatastoreUnreachable
        expr: max(bulrush_typha_datastore_current) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No Typha replica receives changes from the API server or other datastore.
          description: >-
            Agents enforce their last known policy. If the cluster has a policy, new pods have no connectivity.
          runbook_url: docs/how-to/troubleshooting.md#typhadatastoreunreachable
      - alert: TyphaNotReady
        expr: bulrush_typha_ready == 0 and on () bulrush_typha_ready == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Typha {{ $labels.instance }} is not ready, while another replica is.
          description: >-
            Run "bulrushctl status" for the cause.
          runbook_url: docs/how-to/troubleshooting.md#typhanotready
      - alert: AgentMissing
        # Every ready replica must agree. An unknown agent counts, so that a broken replica cannot hide a missing one.
        # The second condition is a crash loop: missing or lagging for 12 of 20 minutes, and missing just now.
        expr: |-
          count by (node) (bulrush_typha_node_agent_problem{reason=~"missing|unknown"} and on (job, instance) bulrush_typha_ready == 1)
          == scalar(count(bulrush_typha_ready == 1))
          or (
            count_over_time((
              count by (node) (bulrush_typha_node_agent_problem{reason=~"missing|lagging"} and on (job, instance) bulrush_typha_ready == 1)
            )[20m:15s]) > 48
            and on (node) last_over_time(bulrush_typha_node_agent_problem{reason="missing"}[4m])
          )
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Node {{ $labels.node }} is running, but no agent is connected from it.
          description: >-
            Policy changes do not reach the node, and its new pods are blocked or unprotected.
          runbook_url: docs/how-to/troubleshooting.md#agentmissing
      - alert: AgentLagging
        expr: max by (node) (bulrush_typha_node_agent_problem{reason="lagging"} and on (job, instance) bulrush_typha_ready == 1)
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: The agent on node {{ $labels.node }} does not keep up with policy changes.
          description: >-
            The node enforces outdated policy. Check the agent's log and CPU usage.
          runbook_url: docs/how-to/troubleshooting.md#agentlagging
      - alert: AgentNotStarted
        expr: max by (node) (bulrush_typha_node_agent_problem{reason="new"} and on (job, instance) bulrush_typha_ready == 1)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The new node {{ $labels.node }} still has no agent.
          description: >-
            The startup taint keeps ordinary pods off the node. Check the agent's pod.
          runbook_url: docs/how-to/troubleshooting.md#agentnotstarted
      - alert: NodesExcluded
        expr: count(max by (node) (bulrush_typha_node_agent_problem{reason="excluded"} and on (job, instance) bulrush_typha_ready == 1))
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Network policy is not enforced for the pods on {{ $value }} node(s) that are excluded from the agents.
          description: >-
            Run "bulrushctl status" for the nodes. Run the agent there, or move the pods.
          runbook_url: docs/how-to/troubleshooting.md#nodesexcluded
      - alert: AgentsUnknown
        expr: max(bulrush_typha_agents{state="unknown"} and on (job, instance) bulrush_typha_ready == 1) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Typha cannot check {{ $value }} agent(s), because it cannot list or reach a replica.
          description: >-
            Run "bulrushctl status" for the replica.
          runbook_url: docs/how-to/troubleshooting.md#agentsunknown
      - alert: TyphaResourceKindDegraded
        expr: time() - bulrush_typha_kind_degraded_since_timestamp_seconds > 300
        labels:
          severity: warning
        annotations:
          summary: Typha {{ $labels.instance }} cannot list or watch {{ $labels.kind }} ({{ $labels.code }}).
          description: >-
            The resource kind has been degraded for more than 5 minutes. Typha's readiness text gives the cause.
          runbook_url: docs/how-to/troubleshooting.md#typharesourcekinddegraded
      - alert: TyphaInvalidObjects
        expr: bulrush_typha_invalid_objects > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Typha found {{ $value }} invalid {{ $labels.kind }} object(s).
          description: >-
            An invalid policy fails closed. Typha's log names the objects and fields.
          runbook_url: docs/how-to/troubleshooting.md#typhainvalidobjects
      - alert: AddressConflict
        expr: max by (kind, name) (bulrush_typha_address_conflicts) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.kind }} {{ $labels.name }} claims an address that is not its own.'
          description: >-
            bulrushctl status names the address and its owner.
          runbook_url: docs/how-to/troubleshooting.md#addressconflict
      - alert: TyphaCertificateExpiringSoon
        expr: bulrush_typha_certificate_expiry_timestamp_seconds > 0 and bulrush_typha_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The certificate of Typha {{ $labels.instance }} expires in less than 14 days.
          description: >-
            Agents cannot reconnect after the certificate expires.
          runbook_url: docs/how-to/troubleshooting.md#typhacertificateexpiringsoon
      - alert: TyphaCertificateExpiryImminent
        expr: bulrush_typha_certificate_expiry_timestamp_seconds > 0 and bulrush_typha_certificate_expiry_timestamp_seconds - time() < 86400
        labels:
          severity: critical
        annotations:
          summary: The certificate of Typha {{ $labels.instance }} has expired or expires within 24 hours.
          description: >-
            Agents cannot reconnect after the certificate expires.
          runbook_url: docs/how-to/troubleshooting.md#typhacertificateexpiryimminent
      - alert: TyphaCertificateReloadFailed
        expr: increase(bulrush_typha_certificate_reloads{result="refused"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: Typha {{ $labels.instance }} failed to reload its TLS certificates.
          description: >-
            Typha still serves the previous certificates. Its log gives the cause.
          runbook_url: docs/how-to/troubleshooting.md#typhacertificatereloadfailed
      - alert: TyphaOverLimitWithoutCapacity
        expr: bulrush_typha_over_limit_without_capacity == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Typha {{ $labels.instance }} is over its connection limit, and no other replica has capacity.
          description: >-
            All clients stay connected. Add replicas or raise the limit with "bulrushctl limits set".
          runbook_url: docs/how-to/troubleshooting.md#typhaoverlimitwithoutcapacity
      - alert: TyphaRebalancingLoop
        expr: bulrush_typha_shed_reconnected > 5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Clients that Typha {{ $labels.instance }} shed are reconnecting to the same replica.
          description: >-
            Check that agents can reach the other replicas and that the connection limit is high enough.
          runbook_url: docs/how-to/troubleshooting.md#typharebalancingloop
      - alert: TyphaConnectionLimitReached
        expr: increase(bulrush_typha_connections_rejected{code="too-many-connections"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: Typha {{ $labels.instance }} is rejecting clients because it reached MaxConnectionsUpperLimit.
          description: >-
            Add replicas or raise the limit.
          runbook_url: docs/how-to/troubleshooting.md#typhaconnectionlimitreached
      - alert: TyphaClientAuthenticationFailed
        expr: increase(bulrush_typha_connections_rejected{code="identity"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: Typha {{ $labels.instance }} is rejecting client certificates.
          description: >-
            Typha's log names the client and the failed check.
          runbook_url: docs/how-to/troubleshooting.md#typhaclientauthenticationfailed
      - alert: TyphaDiscoveryFailed
        expr: bulrush_typha_ready_servers < 0 or bulrush_typha_nodes < 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Typha {{ $labels.instance }} cannot count the Typha replicas or the nodes.
          description: >-
            Typha uses MaxConnectionsUpperLimit as its connection limit. Check its access to EndpointSlices and Nodes.
          runbook_url: docs/how-to/troubleshooting.md#typhadiscoveryfailed
      - alert: TyphaHighPingLatency
        expr: typha_ping_latency{quantile="0.99"} > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The p99 ping latency between Typha {{ $labels.instance }} and its clients exceeds 1 second.
          description: >-
            Check the network and the CPU usage of Typha and the agents.
          runbook_url: docs/how-to/troubleshooting.md#typhahighpinglatency
      - alert: TyphaUpdateBatchesFull
        expr: typha_breadcrumb_size{quantile="0.99"} >= 95
        for: 15m
        labels:
          severity: info
        annotations:
          summary: Update batches (breadcrumbs) on Typha {{ $labels.instance }} are near the default maximum of 100 keys.
          description: >-
            The datastore is changing rapidly. Run "bulrushctl status --clients" to check that agents keep up.
          runbook_url: docs/how-to/troubleshooting.md#typhaupdatebatchesfull
      - alert: PolicyPropagationSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(bulrush_typha_propagation_seconds_bucket{syncer="felix"}[10m]))) > 5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The p99 propagation latency from Typha to the nodes exceeds 5 seconds.
          description: >-
            Run "bulrushctl status --clients" to find the lagging agents.
          runbook_url: docs/how-to/troubleshooting.md#policypropagationslow
      - alert: DuplicateNodeName
        expr: bulrush_typha_duplicate_clients > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Multiple agents connected to Typha {{ $labels.instance }} use the same node name.
          description: >-
            Run "bulrushctl status --clients" to find the agents.
          runbook_url: docs/how-to/troubleshooting.md#duplicatenodename
  - name: bulrush-agent
    rules:
      - alert: EnforcementPaused
        # The agents report it, because a pause is likeliest while Typha is down.
        expr: count(bulrush_agent_pod_notices{kind="EnforcementPaused"} > 0)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Network policy is not enforced on {{ $value }} paused node(s).
          description: >-
            Run "bulrushctl resume" once the incident is over.
          runbook_url: docs/how-to/troubleshooting.md#pause-enforcement
      - alert: PodsUnprotected
        # Only an agent in shadow mode, which programs no rules, has bulrush_agent_shadow_denied_connections.
        expr: bulrush_agent_protection_problems{kind="UnprotectedPod"} > 0 unless on (job, instance) bulrush_agent_shadow_denied_connections
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Network policy is not enforced for {{ $value }} pod(s) on {{ $labels.instance }}.
          description: >-
            {{ range printf "bulrush_agent_unprotected_pod_info{instance=%q}" $labels.instance | query }}{{ .Labels.workload }} is unprotected. {{ end }}The
            agent's log names the pods. Attach them with a veth-based CNI plugin and recreate them.
          runbook_url: docs/how-to/troubleshooting.md#podsunprotected
      - alert: PodsBlocked
        expr: bulrush_agent_pod_notices{kind="BlockedPod"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The agent on {{ $labels.instance }} blocks {{ $value }} pod(s) for a reason other than policy.
          description: >-
            Run "bulrushctl status" for the pods, reasons and remedies.
          runbook_url: docs/how-to/troubleshooting.md#podsblocked
      - alert: AddressRefused
        # One object causes the notice on every node.
        expr: count(bulrush_agent_pod_notices{kind="AddressRefused"} > 0)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} agent(s) refuse an object that covers an address of a node or of the control plane.'
          description: >-
            Run "bulrushctl status" for the objects and addresses.
          runbook_url: docs/how-to/troubleshooting.md#addressrefused
      - alert: TunnelUnavailable
        expr: bulrush_agent_protection_problems{kind="TunnelUnavailable"} > 0 unless on (job, instance) bulrush_agent_shadow_denied_connections
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The agent on {{ $labels.instance }} cannot build a tunnel to the other nodes.
          description: >-
            The agent's log names what is missing. Check the node's address, tunnel address and kernel modules.
          runbook_url: docs/how-to/troubleshooting.md#tunnelunavailable
      - alert: PodForwardingBlocked
        expr: bulrush_agent_protection_problems{kind="ForwardingBlocked"} > 0 unless on (job, instance) bulrush_agent_shadow_denied_connections
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Another firewall on {{ $labels.instance }} drops forwarded pod traffic.
          description: >-
            The agent's log names the chain. Accept traffic from and to the pod CIDRs in that chain.
          runbook_url: docs/how-to/troubleshooting.md#podforwardingblocked
      - alert: AgentProtectionProblem
        expr: bulrush_agent_protection_problems{kind!~"UnprotectedPod|TunnelUnavailable|ForwardingBlocked"} > 0 unless on (job, instance) bulrush_agent_shadow_denied_connections
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The agent on {{ $labels.instance }} reports {{ $labels.kind }}.
          description: >-
            The agent's log and readiness text give the cause and the remedy.
          runbook_url: docs/how-to/troubleshooting.md#agentprotectionproblem
      - alert: AgentDisconnected
        expr: bulrush_source_connected == 0
        for: 10m
        labels:
          severity: info
        annotations:
          summary: The agent on {{ $labels.instance }} has been disconnected from Typha or the datastore for 10 minutes.
          description: >-
            The agent enforces its last known policy and receives no updates.
          runbook_url: docs/how-to/troubleshooting.md#agentdisconnected
      - alert: AgentNotInSync
        expr: felix_resync_state != 3
        for: 10m
        labels:
          severity: info
        annotations:
          summary: The agent on {{ $labels.instance }} has been out of sync with the datastore for 10 minutes.
          description: >-
            The agent's readiness text gives the cause.
          runbook_url: docs/how-to/troubleshooting.md#agentnotinsync
      - alert: AgentDataplaneFailures
        expr: increase(felix_int_dataplane_failures[10m]) > 5 and increase(felix_int_dataplane_failures[3m]) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The agent on {{ $labels.instance }} repeatedly fails to program the kernel.
          description: >-
            The agent's log names the failed operation and the kernel's error.
          runbook_url: docs/how-to/troubleshooting.md#agentdataplanefailures
      - alert: AgentStateNotSaved
        expr: bulrush_state_saved == 0 and bulrush_state_failed == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The agent on {{ $labels.instance }} cannot save its state.
          description: >-
            After a reboot, the node's pods may have no network until the agent reaches Typha. Check the free space in StateDir.
          runbook_url: docs/how-to/troubleshooting.md#agentstatenotsaved
      - alert: AgentDriftDetected
        expr: increase(bulrush_dataplane_drift_total[30m]) > 0
        labels:
          severity: info
        annotations:
          summary: The agent on {{ $labels.instance }} repaired kernel state that another process changed ({{ $labels.kind }}).
          description: >-
            Run "bulrushctl debug drift" in the agent's pod to list the repairs.
          runbook_url: docs/how-to/troubleshooting.md#agentdriftdetected
      - alert: AgentInvalidUpdates
        expr: increase(bulrush_agent_invalid_updates[30m]) > 0
        labels:
          severity: info
        annotations:
          summary: The agent on {{ $labels.instance }} received invalid updates.
          description: >-
            The agent's log names the keys and the validation errors.
          runbook_url: docs/how-to/troubleshooting.md#agentinvalidupdates
      - alert: AgentHighMemoryUsage
        expr: process_resident_memory_bytes > 1.5e9 and on (job, instance) felix_resync_state
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The agent on {{ $labels.instance }} uses more than 1.5 GB of resident memory.
          description: >-
            Memory usage grows with the number of endpoints and policies in the cluster.
          runbook_url: docs/how-to/troubleshooting.md#agenthighmemoryusage
  - name: bulrush-manager
    rules:
      - alert: ManagerDown
        expr: absent(bulrush_manager_problems)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: No manager is reporting metrics.
          description: >-
            Policy is still enforced, but flows are not recorded. Run "bulrushctl status" for the cause.
          runbook_url: docs/how-to/troubleshooting.md#managerdown
      - alert: ManagerDegraded
        expr: bulrush_manager_problems > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The manager on {{ $labels.instance }} cannot record or name all flows.
          description: >-
            Run "bulrushctl status" for the problem and its remedy.
          runbook_url: docs/how-to/troubleshooting.md#managerdegraded
  - name: bulrush-bgp
    rules:
      - alert: BGPSessionDown
        expr: count by (peer) (bulrush_bgp_session_up == 0)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} node(s) have no BGP session with {{ $labels.peer }}."
          description: >-
            Run "bulrushctl status" for the nodes and the last error of each session.
          runbook_url: docs/how-to/troubleshooting.md#bgpsessiondown
      - alert: BGPDaemonDown
        expr: bulrush_bgp_bird_up == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: BIRD on {{ $labels.instance }} does not answer.
          description: >-
            Peers withdraw the routes to the node's pods. Read the logs of the node's bulrush-bgp pod.
          runbook_url: docs/how-to/troubleshooting.md#bgpdaemondown
      - alert: BGPConfigurationNotApplied
        expr: bulrush_bgp_problems > 0 or bulrush_bgp_typha_connected == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Part of the BGP configuration is not in effect on {{ $labels.instance }}.
          description: >-
            Run "bulrushctl status" for the resource or Secret at fault.
          runbook_url: docs/how-to/troubleshooting.md#bgpconfigurationnotapplied
