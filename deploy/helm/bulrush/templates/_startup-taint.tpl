{{/* The keys of the startup taint, as YAML. They equal STARTUP_TAINT_KEYS in packages/lib/model. */}}
{{- define "bulrush.startupTaint.keys" -}}
[startup-taint.cluster-autoscaler.kubernetes.io/bulrush, readiness.k8s.io/bulrush]
{{- end }}

{{/*
Non-empty if Typha adds the startup taint to new Nodes. The rights to remove it depend only on the admission policies, which
confine them. On Bulrush's own network, no pod can start before the agent.
*/}}
{{- define "bulrush.startupTaint.isAdded" -}}
{{- $isPossible := and .Values.admissionPolicies.enabled (include "bulrush.webhook.enabled" .) }}
{{- if and .Values.startupTaint.enabled $isPossible (not (include "bulrush.networking" .)) }}true{{ end }}
{{- end }}

{{/*
A list of tolerations as YAML, with those of the startup taint added. Argument: the list, or nil. It does not depend on
startupTaint.enabled, so that a tainted cluster can still run "bulrushctl status", an upgrade and the cleanup.
*/}}
{{- define "bulrush.tolerations" -}}
{{- $tolerations := . | default list }}
{{- range include "bulrush.startupTaint.keys" . | fromYamlArray }}
  {{- $tolerations = append $tolerations (dict "key" . "operator" "Exists") }}
{{- end }}
{{- toYaml $tolerations }}
{{- end }}

{{/* CEL for the startup taints that Typha added, as `taint`. The value equals ADDED_TAINT_VALUE in packages/lib/model. */}}
{{- define "bulrush.startupTaint.isOwn" -}}
taint.key in {{ include "bulrush.startupTaint.keys" . | fromYamlArray | toJson }} && taint.?value.orValue('') == 'added-by-typha'
{{- end }}

{{/*
The admission policy, with its binding, that lets a ServiceAccount change a Node only by removing the taint that Typha added.
Takes a dict: root, name, account, and optionally hook (the Helm events during which the objects exist).
*/}}
{{- define "bulrush.startupTaint.confinement" -}}
{{- $objects := include "bulrush.admission.policy" (list .root .name) | splitList "\n---\n" }}
{{- $annotations := "" }}
{{- with .hook }}
  {{- /* Helm creates these before the role that they confine. */}}
  {{- $hook := set (include "bulrush.hookDependency" . | fromYaml) "helm.sh/hook-weight" "-2" }}
  {{- $annotations = print "\n  annotations:" (toYaml $hook | nindent 4) }}
{{- end }}
{{- first $objects | replace "\nspec:" (print $annotations "\nspec:") }}
---
{{ last $objects }}{{ $annotations }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [nodes]
  matchConditions:
    # Matches the account in any namespace, so that it stays confined if a tool such as Kustomize moves it.
    - name: account
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:{{ .account }}$')
  validations:
    - expression: >-
        {{ include "bulrush.admission.unchanged" (list "metadata" "'managedFields'") | indent 8 | trim }} &&
        {{ include "bulrush.admission.unchanged" (list "spec" "'taints'") | indent 8 | trim }} &&
        dyn(object.spec).?taints.orValue([]) == dyn(oldObject.spec).?taints.orValue([]).filter(taint,
        !({{ include "bulrush.startupTaint.isOwn" . }}))
      message: This account may change a Node only by removing the startup taint that Typha added
      reason: Forbidden
{{- end }}

{{/* The rules of a hook that frees the Nodes. It needs bulrush.startupTaint.confinement. */}}
{{- define "bulrush.startupTaint.hookRules" -}}
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list, patch]
- apiGroups: [admissionregistration.k8s.io]
  resources: [mutatingwebhookconfigurations]
  resourceNames: [bulrush]
  verbs: [get]
{{- end }}
