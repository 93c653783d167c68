{{- define "bulrush.viewer.rules" -}}
- apiGroups: [bulrush.io]
  resources: [typha-admin]
  verbs: [get]
{{- end }}
{{- define "bulrush.reviewer.rules" -}}
# For checking the tokens of agents and API clients. Reviews store nothing.
- nonResourceURLs: [/openid/v1/jwks]
  verbs: [get]
- apiGroups: [authentication.k8s.io]
  resources: [tokenreviews]
  verbs: [create]
- apiGroups: [authorization.k8s.io]
  resources: [subjectaccessreviews]
  verbs: [create]
{{- end }}
{{- define "bulrush.typha.namespaceRules" -}}
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [bulrush-typha-limits]
  verbs: [get, list, watch]
{{- if include "bulrush.typha.scalesItself" . }}
- apiGroups: [apps]
  resources: [deployments/scale]
  resourceNames: [calico-typha]
  verbs: [get, update]
{{- end }}
{{- end }}
{{- define "bulrush.typha.rules" -}}
{{ (.Files.Get "files/typha-role.yaml" | fromYaml).rules | toYaml }}
{{ include "bulrush.reviewer.rules" . }}
# Lets bulrushctl in a Typha pod read the admin API.
{{ include "bulrush.viewer.rules" . }}
{{- end -}}
{{- $objects := include "bulrush.rbac" (dict "root" . "name" "bulrush-typha" "component" "calico-typha" "Role" (include "bulrush.typha.namespaceRules" .) "ClusterRole" (include "bulrush.typha.rules" .)) | splitList "\n---\n" }}
{{- $account := first $objects | fromYaml }}
{{- /* Without this label, a replica of 0.4.0 would free every joining Node during an upgrade. */}}
{{- if include "bulrush.startupTaint.isAdded" . }}{{ $_ := set $account.metadata.labels "bulrush.io/startup-taint" "enabled" }}{{ end -}}
{{ prepend (rest $objects) (toYaml $account) | join "\n---\n" }}
---
{{ include "bulrush.rbac" (dict "root" . "name" "bulrush-viewer" "ClusterRole" (include "bulrush.viewer.rules" .)) }}
