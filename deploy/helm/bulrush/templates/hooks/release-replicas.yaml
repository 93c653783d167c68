{{- /*
Removes the field owners of Typha's replica count: see packages/addons/ctl/src/install/release-replicas.ts. The hook needs the
right to patch the Deployment, so it runs only when an owner could cause a reset or a conflict.
*/ -}}
{{- $live := include "bulrush.typha.live" . | fromYaml }}
{{- $isAuto := include "bulrush.typha.scalesItself" . }}
{{- $events := list }}
{{- if not (include "bulrush.seesCluster" .) }}
  {{- /* For Argo CD, whose previous sync may have stated a count. */}}
  {{- if and $isAuto (int .Values.nodeCount) }}{{ $events = list "pre-upgrade" }}{{ end }}
{{- else if and $live.isApplied $isAuto (include "bulrush.typha.replicas" .) }}
  {{- /* This revision repeats the current count. Once Helm no longer owns it, the next revision can omit it. */}}
  {{- $events = list "post-upgrade" "post-rollback" }}
{{- else if and $live.isApplied $live.hasOtherOwner }}
  {{- /* Applying a count would conflict with the other owner. */}}
  {{- $events = list "pre-upgrade" }}
{{- end }}
{{- /* A rollback to this revision may come from one that has a count, or follow "kubectl scale". */}}
{{- if include "bulrush.seesCluster" . }}{{ $events = append $events "pre-rollback" }}{{ end }}
{{- if $events }}
{{- $rules := list (dict "apiGroups" (list "apps") "resources" (list "deployments") "resourceNames" (list "calico-typha") "verbs" (list "get" "patch")) }}
{{- $hook := dict "root" . "name" "bulrush-release-replicas" "hook" (join "," $events) "Role" (toYaml $rules) }}
{{ include "bulrush.rbac" $hook }}
---
{{ include "bulrush.hookJob" (set $hook "args" (list "initialize" "--release-replicas" (print "--namespace=" .Release.Namespace))) }}
{{- end }}
