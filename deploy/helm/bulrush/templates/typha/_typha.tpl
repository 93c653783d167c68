{{/*
Typha must start on nodes that are not ready for lack of a network. It must not tolerate every taint: the scheduler
would put an evicted replica back on the node that is being drained, and leave a replica on a dead node forever.
*/}}
{{- define "bulrush.typha.tolerations" -}}
- {key: CriticalAddonsOnly, operator: Exists}
- {key: node-role.kubernetes.io/control-plane, operator: Exists}
- {key: node-role.kubernetes.io/master, operator: Exists}
- {key: node.cloudprovider.kubernetes.io/uninitialized, operator: Exists}
- {key: node.kubernetes.io/network-unavailable, operator: Exists}
- {key: node.kubernetes.io/not-ready, operator: Exists}
- {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
{{- with .Values.typha.tolerations }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* [nodes, replicas] steps as JSON. Replicas use a host port, so the steps leave a spare node for drains and updates. */}}
{{- define "bulrush.typha.ladder" -}}
[[1,1],[3,2],[5,3]{{ range untilStep 400 5001 200 }},[{{ . }},{{ add (div . 200) 2 }}]{{ end }}]
{{- end }}

{{/* Non-empty if the node is cordoned, not selected, or has a taint that is not tolerated. Takes a dict: node, selector, tolerations. */}}
{{- define "bulrush.excludesNode" -}}
{{- if .node.spec.unschedulable }}true{{ end }}
{{- $labels := .node.metadata.labels | default dict }}
{{- range $key, $value := .selector }}
  {{- if not (and (hasKey $labels $key) (eq (get $labels $key) $value)) }}true{{ end }}
{{- end }}
{{- range $taint := .node.spec.taints }}
  {{- $tolerated := eq $taint.effect "PreferNoSchedule" }}
  {{- range $.tolerations }}
    {{- $key := has (get . "key") (list "" $taint.key) }}
    {{- $effect := has (get . "effect") (list "" $taint.effect) }}
    {{- $value := or (eq (get . "operator") "Exists") (eq (get . "value") (get $taint "value")) }}
    {{- if and $key $effect $value }}{{ $tolerated = true }}{{ end }}
  {{- end }}
  {{- if not $tolerated }}true{{ end }}
{{- end }}
{{- end }}

{{/*
The replica count. "auto" follows the lower of nodeCount and the nodes that can run Typha, and is 1 with a required affinity.
If neither is known, as in "helm template", it is 0. The Deployment then has no count, so that applying it does not scale Typha down.
*/}}
{{- define "bulrush.typha.replicas" -}}
{{- $typha := .Values.typha }}
{{- $stated := int .Values.nodeCount }}
{{- $replicas := 1 }}
{{- if ne (toString $typha.replicas) "auto" }}
  {{- $replicas = $typha.replicas }}
{{- else if not (or $stated (include "bulrush.seesCluster" .)) }}
  {{- $replicas = 0 }}
{{- else if not (toJson $typha.affinity | contains "requiredDuringScheduling") }}
  {{- $tolerations := include "bulrush.typha.tolerations" . | fromYamlArray }}
  {{- $nodes := 0 }}
  {{- range (lookup "v1" "Node" "" "").items }}
    {{- if not (include "bulrush.excludesNode" (dict "node" . "selector" $typha.nodeSelector "tolerations" $tolerations)) }}
      {{- $nodes = add1 $nodes }}
    {{- end }}
  {{- end }}
  {{- if $stated }}{{ $nodes = min $stated ($nodes | default $stated) }}{{ end }}
  {{- range include "bulrush.typha.ladder" . | fromJsonArray }}
    {{- if ge $nodes (int (first .)) }}{{ $replicas = last . }}{{ end }}
  {{- end }}
{{- end }}
{{- $replicas }}
{{- end }}

{{- define "bulrush.typha.env" -}}
{{ include "bulrush.datastoreEnv" . }}
- {name: TYPHA_DATASTORETYPE, value: kubernetes}
# Typha is read-only. The initialize hook writes the initial resources.
- {name: TYPHA_INITIALIZEDATASTORE, value: never}
- {name: TYPHA_LOGFILEPATH, value: none}
- {name: TYPHA_LOGSEVERITYSCREEN, value: {{ .Values.typha.logLevel }}}
- {name: TYPHA_HEALTHENABLED, value: "true"}
- {name: TYPHA_HEALTHPORT, value: {{ .Values.typha.healthPort | quote }}}
- {name: TYPHA_SERVERPORT, value: {{ .Values.typha.port | quote }}}
- {name: TYPHA_CONNECTIONREBALANCINGMODE, value: kubernetes}
- {name: TYPHA_LIMITSCONFIGMAPENABLED, value: "true"}
- {name: TYPHA_K8SNAMESPACE, value: {{ .Release.Namespace | quote }}}
- {name: TYPHA_K8SSERVICENAME, value: calico-typha}
- {name: TYPHA_K8SPORTNAME, value: calico-typha}
- {name: TYPHA_AGENTNODESELECTOR, value: {{ include "bulrush.agent.nodeSelector" . | quote }}}
{{- if include "bulrush.bgp" . }}
- {name: TYPHA_BGPREQUIRED, value: "true"}
{{- end }}
# The shutdown timeout is shorter than the grace period, so that Typha drains its clients before it is killed.
- {name: TYPHA_SHUTDOWNTIMEOUTSECS, value: "280"}
- {name: TYPHA_MANAGERSERVICEACCOUNT, value: bulrush-manager}
{{ include "bulrush.serverEnv" (list . "TYPHA") }}
{{- if include "bulrush.webhook.enabled" . }}
- {name: TYPHA_WEBHOOKPORT, value: {{ .Values.webhook.port | quote }}}
{{- end }}
{{- if .Values.monitoring.enabled }}
- {name: TYPHA_PROMETHEUSMETRICSENABLED, value: "true"}
- {name: TYPHA_PROMETHEUSMETRICSPORT, value: {{ .Values.monitoring.typhaPort | quote }}}
{{- end }}
{{- end }}
