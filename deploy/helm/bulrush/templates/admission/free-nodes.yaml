{{- /* The policy applies even without the role, because an upgrade that turns the taint on grants the role first. */}}
{{- if .Values.admissionPolicies.enabled }}
{{ include "bulrush.startupTaint.confinement" (dict "root" . "name" "bulrush-free-nodes" "account" "bulrush-typha") }}
{{- end }}
{{- if include "bulrush.startupTaint.isAdded" . }}
---
# Typha adds the startup taint only while it has this role.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-free-nodes
  labels:
    {{- include "bulrush.labels" (list . "bulrush-admission") | nindent 4 }}
  annotations:
    {{- include "bulrush.startupTaint.pruneLast" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [serviceaccounts]
    resourceNames: [bulrush-typha]
    verbs: [get]
  - apiGroups: [apps]
    resources: [daemonsets]
    resourceNames: [bulrush-agent]
    verbs: [get]
{{- end }}
