{{/*
Typha must start on nodes that are not ready only if they wait for Bulrush's network. It must not tolerate every taint: the
scheduler would put an evicted replica back on the node that is being drained, and leave a replica on a dead node forever.
*/}}
{{- define "bulrush.typha.tolerations" -}}
- {key: CriticalAddonsOnly, operator: Exists}
- {key: node-role.kubernetes.io/control-plane, operator: Exists}
- {key: node-role.kubernetes.io/master, operator: Exists}
- {key: node.cloudprovider.kubernetes.io/uninitialized, operator: Exists}
- {key: node.kubernetes.io/network-unavailable, operator: Exists}
{{- if include "bulrush.networking" . }}
- {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoSchedule}
{{- end }}
- {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
{{ include "bulrush.tolerations" .Values.typha.tolerations }}
{{- end }}

{{/* Non-empty if the node is not selected, or has a taint that is not tolerated. Takes a dict: node, selector, tolerations. */}}
{{- define "bulrush.excludesNode" -}}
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

{{- define "bulrush.typha.env" -}}
{{ include "bulrush.datastoreEnv" . }}
- {name: TYPHA_DATASTORETYPE, value: kubernetes}
# Typha only reads the datastore. The initialize hook writes the initial resources.
- {name: TYPHA_INITIALIZEDATASTORE, value: never}
- name: TYPHA_REPLICANAME
  valueFrom:
    fieldRef: {fieldPath: metadata.name}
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
- {name: TYPHA_SCALEDEPLOYMENT, value: calico-typha}
- {name: TYPHA_AGENTNODESELECTOR, value: {{ include "bulrush.agent.nodeSelector" . | quote }}}
{{- if .Values.admissionPolicies.enabled }}
- {name: TYPHA_AGENTDAEMONSET, value: bulrush-agent}
{{- end }}
{{- if not (include "bulrush.startupTaint.isAdded" .) }}
- {name: TYPHA_ADDSTARTUPTAINT, value: "false"}
{{- end }}
{{- if include "bulrush.bgp" . }}
- {name: TYPHA_BGPREQUIRED, value: "true"}
{{- end }}
# The shutdown timeout is shorter than the grace period, so that Typha drains its clients before it is killed.
- {name: TYPHA_SHUTDOWNTIMEOUTSECS, value: "280"}
- {name: TYPHA_MANAGERSERVICEACCOUNT, value: {{ if include "bulrush.manager.enabled" . }}bulrush-manager{{ else }}none{{ end }}}
{{ include "bulrush.serverEnv" (list . "TYPHA" "tls") }}
{{- if include "bulrush.webhook.enabled" . }}
- {name: TYPHA_WEBHOOKPORT, value: {{ .Values.webhook.port | quote }}}
{{- end }}
{{- if .Values.monitoring.enabled }}
- {name: TYPHA_PROMETHEUSMETRICSENABLED, value: "true"}
- {name: TYPHA_PROMETHEUSMETRICSPORT, value: {{ .Values.monitoring.typhaPort | quote }}}
{{- end }}
{{- end }}
