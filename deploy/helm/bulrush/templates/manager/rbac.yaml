{{- define "bulrush.manager.rules" -}}
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list, watch]
# The manager creates its Leases, because Argo CD leaves Leases out of a sync. The ServiceAccount owns them.
- apiGroups: [""]
  resources: [serviceaccounts]
  resourceNames: [bulrush-manager]
  verbs: [get]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [bulrush-leader, bulrush-record]
  verbs: [get, create, update, patch]
{{- if eq (include "bulrush.manager.storage" .) "node" }}
# admission/anchor-scale.yaml confines the count.
- apiGroups: [apps]
  resources: [deployments/scale]
  resourceNames: [bulrush-record-anchor]
  verbs: [patch]
{{- end }}
{{- end }}
{{- define "bulrush.manager.clusterRules" -}}
{{ include "bulrush.reviewer.rules" . }}
{{ include "bulrush.apiGroup.rules" . }}
{{- if include "bulrush.policyStatus.enabled" . }}
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [networkpolicies, globalnetworkpolicies]
  verbs: [list, watch]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [list, watch]
- apiGroups: [policy.networking.k8s.io]
  resources: [clusternetworkpolicies, adminnetworkpolicies, baselineadminnetworkpolicies]
  verbs: [list, watch]
- apiGroups: [policy.networking.k8s.io]
  resources: [clusternetworkpolicies/status, adminnetworkpolicies/status, baselineadminnetworkpolicies/status]
  verbs: [patch]
# admission/status-events.yaml confines the writes.
- apiGroups: [""]
  resources: [events]
  verbs: [list, create, update]
{{- end }}
{{ include "bulrush.viewer.rules" . }}
{{- end -}}
{{- if include "bulrush.manager.enabled" . -}}
{{ include "bulrush.rbac" (dict "root" . "name" "bulrush-manager"
  "Role" (include "bulrush.manager.rules" .) "ClusterRole" (include "bulrush.manager.clusterRules" .)) }}
---
# Lets a tenant's bulrushctl reach the manager, which authorizes each request itself. The chart binds it to nobody.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-flows" "bulrush-manager") | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [services/proxy]
    resourceNames: ["https:bulrush-manager:uploads"]
    verbs: [get, create]
{{- end }}
