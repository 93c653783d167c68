{{/* The keys of the startup taint, as YAML. They equal STARTUP_TAINT_KEYS in packages/lib/model. */}}
{{- define "bulrush.startupTaint.keys" -}}
[startup-taint.cluster-autoscaler.kubernetes.io/bulrush, readiness.k8s.io/bulrush]
{{- end }}

{{/*
Non-empty if agents may remove the startup taint. Only an admission policy can confine that right, and without the webhook
Bulrush adds no taint. A release that already has the right without the webhook keeps it: its nodes register with the taint.
*/}}
{{- define "bulrush.startupTaint.enabled" -}}
{{- if and (.Values.startupTaint).enabled .Values.admissionPolicies.enabled }}
  {{- if include "bulrush.webhook.enabled" . }}true
  {{- else if lookup "rbac.authorization.k8s.io/v1" "ClusterRoleBinding" "" "bulrush-startup-taint" }}
    {{- if not (lookup "admissionregistration.k8s.io/v1" "ValidatingWebhookConfiguration" "" "bulrush") }}true{{ end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Non-empty if Typha adds the startup taint to new Nodes. On Bulrush's own network, no pod can start before the agent. */}}
{{- define "bulrush.startupTaint.isAdded" -}}
{{ if and (include "bulrush.startupTaint.enabled" .) (include "bulrush.webhook.enabled" .) (not (include "bulrush.networking" .)) }}true{{ end }}
{{- end }}

{{/*
A list of tolerations as YAML, with those of the startup taint added. Argument: the list, or nil. It does not depend on
startupTaint.enabled, so that a tainted cluster can still run "bulrushctl status", an upgrade and the cleanup.
*/}}
{{- define "bulrush.tolerations" -}}
{{- $tolerations := . | default list }}
{{- range include "bulrush.startupTaint.keys" . | fromYamlArray }}
  {{- $tolerations = append $tolerations (dict "key" . "operator" "Exists") }}
{{- end }}
{{- toYaml $tolerations }}
{{- end }}
