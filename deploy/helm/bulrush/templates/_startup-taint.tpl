{{/* The key of the startup taint. It equals STARTUP_TAINT in packages/lib/model. */}}
{{- define "bulrush.startupTaint.key" -}}
startup-taint.cluster-autoscaler.kubernetes.io/bulrush
{{- end }}

{{/*
A list of tolerations as YAML, with that of the startup taint added. Argument: the list, or nil. It does not depend on
startupTaint.enabled, so that a tainted cluster can still run "bulrushctl status", an upgrade and the cleanup.
*/}}
{{- define "bulrush.tolerations" -}}
{{ append (. | default list) (dict "key" (include "bulrush.startupTaint.key" .) "operator" "Exists") | toYaml }}
{{- end }}
