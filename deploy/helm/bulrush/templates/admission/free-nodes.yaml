{{- if .Values.admissionPolicies.enabled }}
{{ include "bulrush.startupTaint.confinement" (dict "root" . "name" "bulrush-free-nodes" "account" "bulrush-typha") }}
---
# Typha adds the startup taint only while it has this role.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-free-nodes
  labels:
    {{- include "bulrush.labels" (list . "bulrush-admission") | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, patch]
  - apiGroups: [apps]
    resources: [daemonsets]
    resourceNames: [bulrush-agent]
    verbs: [get]
  {{- /* For the replicas of 0.4.0 during an upgrade: see typha/rbac.yaml. */}}
  - apiGroups: [""]
    resources: [serviceaccounts]
    resourceNames: [bulrush-typha]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bulrush-free-nodes
  labels:
    {{- include "bulrush.labels" (list . "bulrush-admission") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-free-nodes
subjects:
  - kind: ServiceAccount
    name: bulrush-typha
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
