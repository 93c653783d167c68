{{- /*
bulrushctl finds the release's namespace in the binding bulrush-typha, which no tenant can forge, unlike a pod's labels.
Every user may therefore read that one object. It names only Typha's ServiceAccount and role.
*/ -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-discovery
  labels:
    {{- include "bulrush.labels" (list . "bulrush-discovery") | nindent 4 }}
rules:
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterrolebindings]
    resourceNames: [bulrush-typha]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bulrush-discovery
  labels:
    {{- include "bulrush.labels" (list . "bulrush-discovery") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-discovery
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: system:authenticated
