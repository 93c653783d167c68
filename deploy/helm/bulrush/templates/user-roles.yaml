# Kubernetes adds the rules of view to edit and admin. No role here covers tiers, status or deadlines.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-calico-view
  labels:
    {{- include "bulrush.labels" (list . "bulrush-users") | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [networkpolicies, stagednetworkpolicies, stagedkubernetesnetworkpolicies, networksets]
    verbs: [get, list, watch]
---
# A Calico policy's order can override a global deny in its tier, so this role is an opt-in.
# A RoleBinding grants it for one namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-calico-edit
  labels:
    {{- include "bulrush.labels" (list . "bulrush-users") | nindent 4 }}
    {{- if .Values.rbac.aggregateCalicoWrites }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    {{- end }}
rules:
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [networkpolicies, stagednetworkpolicies, stagedkubernetesnetworkpolicies]
    verbs: [create, update, patch, delete, deletecollection]
