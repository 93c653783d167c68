{{/* A binding, followed by the header of its policy. The caller appends the spec. Arguments: root, name, and optionally an action other than Deny. */}}
{{- define "bulrush.admission.policy" -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ index . 1 }}
  labels:
    {{- include "bulrush.labels" (list (first .) "bulrush-admission") | nindent 4 }}
spec:
  policyName: {{ index . 1 }}
  validationActions: [{{ index (append . "Deny") 2 }}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ index . 1 }}
  labels:
    {{- include "bulrush.labels" (list (first .) "bulrush-admission") | nindent 4 }}
{{- end }}

{{/* CEL that is true if an update leaves a top-level field as it was. Arguments: field, its keys that may change. */}}
{{- define "bulrush.admission.unchanged" -}}
[dyn(oldObject.{{ first . }}), dyn(object.{{ first . }})].all(fields, fields.all(field,
field in [{{ last . }}] ||
dyn(object.{{ first . }})[?field] == dyn(oldObject.{{ first . }})[?field]))
{{- end }}

{{/* CEL that is true unless an update uses server-side apply. It needs the variables appliedBefore and key (an annotation). */}}
{{- define "bulrush.admission.noApply" -}}
dyn(object.metadata).?managedFields.orValue([]).all(entry,
entry.operation != 'Apply' || entry in variables.appliedBefore ||
variables.appliedBefore.exists(old, old.manager == entry.manager && old.?subresource == entry.?subresource &&
old.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + variables.key)].hasValue() &&
!entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + variables.key)].hasValue()))
{{- end }}

{{/* A match condition. A newer Calico may write new fields, and Bulrush's components keep them when they update a record. */}}
{{- define "bulrush.admission.notAComponent" -}}
- name: not-a-component
  expression: >-
    !request.userInfo.username.matches('^system:serviceaccount:({{ .Release.Namespace }}:bulrush-(agent|initialize)|' +
    '(kube-system|calico-system|calico-apiserver|tigera-operator):((calico|canal)(-[a-z-]+)?|tigera-operator))$')
{{- end }}

{{/* Non-empty if the manager may restore expired policies, which takes both an admission policy and Typha's webhook. */}}
{{- define "bulrush.restore.enabled" -}}
{{ if and (include "bulrush.manager.enabled" .) .Values.admissionPolicies.enabled (include "bulrush.webhook.enabled" .) }}true{{ end }}
{{- end }}

{{/* The rules that match every kind of policy that can have a deadline. Argument: the operations. */}}
{{- define "bulrush.admission.policyKinds" -}}
- apiGroups: [networking.k8s.io, policy.networking.k8s.io, crd.projectcalico.org, projectcalico.org]
  apiVersions: ["*"]
  operations: [{{ . }}]
  resources: [networkpolicies, globalnetworkpolicies, clusternetworkpolicies, adminnetworkpolicies, baselineadminnetworkpolicies]
{{- end }}

{{/* CEL that matches the manager's account in any namespace, so that it stays confined if a tool such as Kustomize moves it. */}}
{{- define "bulrush.admission.isManager" -}}
request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-manager$')
{{- end }}

{{/* CEL for the annotations that a restore changes. */}}
{{- define "bulrush.admission.restoredKeys" -}}
['bulrush.io/confirm-by', 'bulrush.io/previous-spec', 'kubectl.kubernetes.io/last-applied-configuration']
{{- end }}

{{/* CEL that is true for a deletion, and for an update of anything that a restore changes. */}}
{{- define "bulrush.admission.isRestore" -}}
(object == null || dyn(object).?spec != dyn(oldObject).?spec ||
{{ include "bulrush.admission.restoredKeys" . }}.exists(key,
object.metadata.?annotations[?key] != oldObject.metadata.?annotations[?key]))
{{- end }}

{{/*
Completes "Remove ANNOTATIONS" for a pod that was copied with its address annotations. kubectl's "legacy" profile
copies the annotations whatever --keep-annotations says.
*/}}
{{- define "bulrush.admission.copyRemedy" -}}
from metadata.annotations of the new pod. For kubectl debug --copy-to, pass --profile=general and omit --keep-annotations
{{- end }}
