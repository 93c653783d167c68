{{/* The keys of the startup taint, as YAML. They equal STARTUP_TAINT_KEYS in packages/lib/model. */}}
{{- define "bulrush.startupTaint.keys" -}}
[startup-taint.cluster-autoscaler.kubernetes.io/bulrush, readiness.k8s.io/bulrush]
{{- end }}

{{/*
Non-empty if agents may remove the startup taint. Only an admission policy can confine that right, and without the webhook
Bulrush adds no taint. A release that already has the right without the webhook keeps it: its nodes register with the taint.
*/}}
{{- define "bulrush.startupTaint.enabled" -}}
{{- if and (.Values.startupTaint).enabled .Values.admissionPolicies.enabled }}
  {{- if include "bulrush.webhook.enabled" . }}true
  {{- else if lookup "rbac.authorization.k8s.io/v1" "ClusterRoleBinding" "" "bulrush-startup-taint" }}
    {{- if not (lookup "admissionregistration.k8s.io/v1" "ValidatingWebhookConfiguration" "" "bulrush") }}true{{ end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Non-empty if Typha adds the startup taint to new Nodes. On Bulrush's own network, no pod can start before the agent. */}}
{{- define "bulrush.startupTaint.isAdded" -}}
{{ if and (include "bulrush.startupTaint.enabled" .) (include "bulrush.webhook.enabled" .) (not (include "bulrush.networking" .)) }}true{{ end }}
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

{{/* Argo CD prunes before it applies, but Typha needs its webhook and role for the write that turns the taint off. */}}
{{- define "bulrush.startupTaint.pruneLast" -}}
argocd.argoproj.io/sync-options: PruneLast=true
{{- end }}

{{/* CEL for the startup taints that Typha added, as `taint`. The value equals ADDED_TAINT_VALUE in packages/lib/model. */}}
{{- define "bulrush.startupTaint.isOwn" -}}
taint.key in {{ include "bulrush.startupTaint.keys" . | fromYamlArray | toJson }} && taint.?value.orValue('') == 'added-by-typha'
{{- end }}

{{/* CEL for a requirement of a node selector term. Arguments: CEL for the optional value, the requirement. */}}
{{- define "bulrush.startupTaint.meets" -}}
{{- $value := first . }}
{{- $operator := (last .).operator }}
{{- $values := (last .).values | default list | toStrings }}
{{- if has $operator (list "NotIn" "DoesNotExist") }}!{{ end -}}
({{ $value }}.hasValue()
{{- if has $operator (list "In" "NotIn") }} && {{ $value }}.value() in {{ toJson $values }}
{{- else if has $operator (list "Gt" "Lt") }} && {{ $value }}.value().matches('^[0-9]{1,18}$') && int(string({{ $value }}.value())) {{ eq $operator "Gt" | ternary ">" "<" }} {{ first $values | atoi }}
{{- end }})
{{- end }}

{{/*
The match conditions that a new Node meets only if the agents' DaemonSet covers it. Unlike bulrush.agent.nodeSelector, they
follow the scheduler's rules exactly. Typha frees a Node that stops meeting them: see packages/typha/src/startup-taint.
*/}}
{{- define "bulrush.startupTaint.covers" -}}
{{- $label := "object.metadata.?labels[?%q]" }}
{{- $taints := "object.spec.?taints.orValue([])" -}}
# These accept a DaemonSet's pod, but never run the agent.
- name: real-linux-node
  expression: >-
    {{ printf $label "kubernetes.io/os" }}.orValue('linux') == 'linux' &&
    !({{ printf $label "type" }}.orValue('') in ['virtual-kubelet', 'kwok']) &&
    {{ printf $label "eks.amazonaws.com/compute-type" }}.orValue('') != 'fargate' &&
    !{{ $taints }}.exists(taint, taint.key in ['virtual-kubelet.io/provider', 'kwok.x-k8s.io/node'] ||
    taint.key == 'eks.amazonaws.com/compute-type' && taint.?value.orValue('') == 'fargate')
{{- $all := list }}
{{- range $key, $value := include "bulrush.agent.nodeLabels" . | fromYaml }}
  {{- $all = append $all (include "bulrush.startupTaint.meets" (list (printf $label $key) (dict "operator" "In" "values" (list $value)))) }}
{{- end }}
{{- with ((.Values.agent.affinity).nodeAffinity).requiredDuringSchedulingIgnoredDuringExecution }}
  {{- $terms := list }}
  {{- range .nodeSelectorTerms }}
    {{- $parts := list }}
    {{- range .matchExpressions }}{{ $parts = append $parts (include "bulrush.startupTaint.meets" (list (printf $label .key) .)) }}{{ end }}
    {{- range .matchFields }}{{ $parts = append $parts (include "bulrush.startupTaint.meets" (list "object.metadata.?name" .)) }}{{ end }}
    {{- $terms = append $terms (join " && " $parts | default "false") }}
  {{- end }}
  {{- $all = append $all (printf "(%s)" (join " || " $terms | default "false")) }}
{{- end }}
- name: selected-by-agent
  expression: >-
    {{ join " && " $all | default "true" }}
{{- /* Every Node is created as not ready. The pattern equals TEMPORARY_TAINT in Typha. */}}
{{- $harmless := list "taint.effect == 'PreferNoSchedule'" "taint.key.matches('^(node[.]kubernetes[.]io|node[.]cloudprovider[.]kubernetes[.]io)[/]|^karpenter[.]sh[/]unregistered$')" }}
{{- range include "bulrush.tolerations" .Values.agent.tolerations | fromYamlArray }}
  {{- $parts := list }}
  {{- with .key }}{{ $parts = append $parts (printf "taint.key == %q" .) }}{{ end }}
  {{- with .effect }}{{ $parts = append $parts (printf "taint.effect == %q" .) }}{{ end }}
  {{- if ne (.operator | default "Equal") "Exists" }}{{ $parts = append $parts (printf "taint.?value.orValue('') == %q" (.value | default "" | toString)) }}{{ end }}
  {{- $harmless = append $harmless (join " && " $parts | default "true") }}
{{- end }}
{{- if not (has "true" $harmless) }}
- name: tolerated-by-agent
  expression: >-
    {{ $taints }}.all(taint, {{ join " || " $harmless }})
{{- end }}
{{- end }}

{{/*
The admission policy, with its binding, that lets a ServiceAccount change a Node only by removing the taint that Typha added.
Takes a dict: root, name, account, and optionally hook (the Helm events during which the objects exist).
*/}}
{{- define "bulrush.startupTaint.confinement" -}}
{{- $objects := include "bulrush.admission.policy" (list .root .name) | splitList "\n---\n" }}
{{- $annotations := print "\n  annotations:\n    " (include "bulrush.startupTaint.pruneLast" .) }}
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
