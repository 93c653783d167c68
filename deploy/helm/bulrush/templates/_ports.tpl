{{/*
A pod's hostPort also captures connections to the node's loopback address, such as probes and the port forwarding that
carries bulrushctl's token. Typha and the manager therefore declare their loopback ports too, so that neither the
scheduler nor the kubelet runs such a pod beside them.

The DaemonSets do not declare their health ports: a pod that had one first could keep the agent off its node.
admission/host-ports.yaml refuses such pods instead.
*/}}

{{- define "bulrush.typha.ports" -}}
{{- $typha := .Values.typha -}}
- {name: calico-typha, containerPort: {{ $typha.port }}, protocol: TCP}
{{- if include "bulrush.webhook.enabled" . }}
- {name: webhook, containerPort: {{ .Values.webhook.port }}, protocol: TCP}
{{- end }}
{{- if .Values.monitoring.enabled }}
- {name: metrics, containerPort: {{ .Values.monitoring.typhaPort }}, protocol: TCP}
{{- end }}
- {name: health, containerPort: {{ $typha.healthPort }}, protocol: TCP}
- {name: admin, containerPort: {{ include "bulrush.adminPort" (list $typha "TYPHA_ADMINPORT" 9097) }}, protocol: TCP}
{{- end }}

{{- define "bulrush.manager.ports" -}}
{{- $manager := .Values.manager -}}
{{- if include "bulrush.manager.enabled" . -}}
- {name: uploads, containerPort: {{ $manager.port }}, protocol: TCP}
{{- if include "bulrush.webhook.enabled" . }}
- {name: webhook, containerPort: {{ $manager.webhookPort }}, protocol: TCP}
{{- end }}
{{- if .Values.monitoring.enabled }}
- {name: metrics, containerPort: {{ .Values.monitoring.managerPort }}, protocol: TCP}
{{- end }}
- {name: health, containerPort: 9086, protocol: TCP}
- {name: admin, containerPort: {{ include "bulrush.adminPort" (list $manager "MANAGER_ADMINPORT" 9087) }}, protocol: TCP}
{{- end }}
{{- end }}

{{/* The port that bulrushctl forwards to. Arguments: .Values.typha or .Values.manager, the variable, its default. */}}
{{- define "bulrush.adminPort" -}}
{{- $port := last . }}
{{- range (first .).extraEnv }}
  {{- if and (eq .name (index $ 1)) (gt (int .value) 0) }}{{ $port = int .value }}{{ end }}
{{- end }}
{{- $port }}
{{- end }}

{{/*
The TCP ports that no pod may have as its hostPort, as a JSON list. The metrics ports of Typha and the manager carry no
token or probe, and other nodes may need them: 9093 is also Alertmanager's. Those of the DaemonSets are in use on every node.
*/}}
{{- define "bulrush.hostPorts" -}}
{{- $monitoring := .Values.monitoring }}
{{- $ports := list 9099 }}
{{- range print (include "bulrush.typha.ports" .) "\n" (include "bulrush.manager.ports" .) | fromYamlArray }}
  {{- if ne .name "metrics" }}{{ $ports = append $ports .containerPort }}{{ end }}
{{- end }}
{{- if $monitoring.enabled }}{{ $ports = append $ports $monitoring.agentPort }}{{ end }}
{{- if .Values.migration.enabled }}{{ $ports = append $ports 9096 }}{{ end }}
{{- if include "bulrush.bgp" . }}
  {{- $ports = append $ports 9089 }}
  {{- if $monitoring.enabled }}{{ $ports = append $ports $monitoring.bgpPort }}{{ end }}
{{- end }}
{{- toJson $ports }}
{{- end }}
