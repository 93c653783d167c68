{{- /*
Removes the startup taints that Typha added, also if Typha is down: after an upgrade that turns the taint off, and after an
uninstall that has no cleanup Job to do it.
*/ -}}
{{- $event := "" }}
{{- if include "bulrush.startupTaint.isAdded" . }}
  {{- if not .Values.cleanupOnUninstall }}{{ $event = "post-delete" }}{{ end }}
{{- else if lookup "admissionregistration.k8s.io/v1" "MutatingWebhookConfiguration" "" "bulrush" }}
  {{- $event = "post-upgrade" }}
{{- end }}
{{- if $event }}
{{- $name := "bulrush-free-nodes-hook" }}
{{- $hook := dict "root" . "name" $name "account" $name "hook" $event "ClusterRole" (include "bulrush.startupTaint.hookRules" .) }}
{{ include "bulrush.startupTaint.confinement" $hook }}
---
{{ include "bulrush.rbac" $hook }}
---
{{ include "bulrush.hookJob" (set $hook "args" (list "initialize" "--free-nodes")) }}
{{- end }}
