{{- /*
Outside kube-system, GKE admits pods of the critical priority classes only if a ResourceQuota covers them. The hooks that
run before and after the release's own objects exist need a second one. Argo CD may not pass the version's suffix.
*/ -}}
{{- $isGke := or (contains "-gke." .Capabilities.KubeVersion.Version) (.Capabilities.APIVersions.Has "networking.gke.io/v1") }}
{{- if and $isGke (ne .Release.Namespace "kube-system") }}
{{- range $name, $events := dict "bulrush-critical-pods" "" "bulrush-critical-hooks" "pre-install,pre-upgrade,post-delete" }}
---
apiVersion: v1
kind: ResourceQuota
metadata:
  {{- include "bulrush.metadata" (list $ $name) | nindent 2 }}
  {{- with $events }}
  annotations:
    {{- include "bulrush.hookDependency" . | nindent 4 }}
  {{- end }}
spec:
  hard:
    pods: 1G
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [system-node-critical, system-cluster-critical]}
{{- end }}
{{- end }}
