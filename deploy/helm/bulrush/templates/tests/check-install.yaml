{{- define "bulrush.test.rules" -}}
- apiGroups: [apps]
  resources: [daemonsets, deployments]
  resourceNames: [bulrush-agent, calico-typha]
  verbs: [get]
- apiGroups: [""]
  resources: [pods]
  verbs: [list]
{{- end }}
{{- /* The RBAC objects are not hooks, because "helm test --logs" in Helm 3 treats every test hook as a pod. */ -}}
{{ include "bulrush.rbac" (dict "root" . "name" "bulrush-test" "Role" (include "bulrush.test.rules" .)) }}
---
apiVersion: v1
kind: Pod
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-test") | nindent 2 }}
  annotations:
    helm.sh/hook: test
    # The test pod is kept for "helm test --logs". The cleanup hook deletes it.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- $args := list "check-install" "--namespace" .Release.Namespace }}
  {{- include "bulrush.hookPod" (dict "root" . "name" "bulrush-test" "args" $args) | nindent 2 }}
