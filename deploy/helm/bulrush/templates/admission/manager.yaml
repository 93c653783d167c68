{{- /*
The manager's permissions to write policies, and the admission policy that confines them. They share a file so that no
permission is installed without the policy. The manager sets a status annotation, because "kubectl describe" shows no Events
for a Kubernetes NetworkPolicy, and restores expired policies. See restore.bulrush.io in ../webhook.yaml for the rest of that check.
*/ -}}
{{- if and (include "bulrush.manager.enabled" .) .Values.admissionPolicies.enabled }}
{{ include "bulrush.admission.policy" (list . "bulrush-manager") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      {{- include "bulrush.admission.policyKinds" "UPDATE, DELETE" | nindent 6 }}
  matchConditions:
    - name: manager
      expression: {{ include "bulrush.admission.isManager" . }}
  variables:
    - name: key
      expression: "'bulrush.io/status'"
    - name: before
      expression: oldObject.metadata.?annotations.orValue({})
    - name: after
      expression: object.metadata.?annotations.orValue({})
    - name: isRestore
      expression: >-
        {{ include "bulrush.admission.isRestore" . | indent 8 | trim }}
    # Typha checks that the labels and annotations are then the recorded ones.
    - name: restoresMetadata
      expression: variables.isRestore && variables.before[?'bulrush.io/previous-spec'].orValue('').contains('"metadata":')
    - name: mutableKeys
      expression: >-
        variables.isRestore ?
        {{ include "bulrush.admission.restoredKeys" . }} :
        request.resource.group == 'networking.k8s.io' ? [variables.key] : []
    - name: appliedBefore
      expression: dyn(oldObject.metadata).?managedFields.orValue([]).filter(entry, entry.operation == 'Apply')
  validations:
    # The permission to patch the status annotation must not allow a restore that Typha is not registered to check.
    - expression: >-
        !variables.isRestore || authorizer.group('bulrush.io').resource('deadlines').check('restore').allowed()
      message: The manager may not restore policies without the ClusterRoleBinding bulrush-restore
      reason: Forbidden
    - expression: >-
        !variables.isRestore || 'bulrush.io/confirm-by' in variables.before &&
        ('bulrush.io/previous-spec' in variables.before) == (object != null)
      message: The manager may only restore a policy that has a deadline and a previous spec, or delete one that has only a deadline
      reason: Forbidden
    - expression: >-
        object == null ||
        [dyn(oldObject), dyn(object)].all(version, version.all(field,
        field in ['metadata', 'spec'] || dyn(object)[?field] == dyn(oldObject)[?field])) &&
        {{ include "bulrush.admission.unchanged" (list "metadata" "'labels', 'annotations', 'generation', 'managedFields'") | indent 8 | trim }} &&
        (variables.restoresMetadata || object.metadata.?labels == oldObject.metadata.?labels &&
        [variables.before, variables.after].all(annotations, annotations.all(key,
        key in variables.mutableKeys || variables.after[?key] == variables.before[?key])))
      message: Apart from a restore, the manager may change only the annotation bulrush.io/status of a Kubernetes NetworkPolicy
      reason: Forbidden
    # The manager has access to every tier, but the author of the previous spec may not.
    - expression: >-
        object == null || !request.resource.group.endsWith('projectcalico.org') ||
        dyn(object).?spec.?tier.orValue('') in [dyn(''), dyn('default'), dyn(oldObject).?spec.?tier.orValue('')]
      message: A restore may not move a policy into another tier than default
      reason: Forbidden
    # A co-owned field would outlive its removal by the real owner. A restore returns fields to their owner.
    - expression: >-
        variables.isRestore || {{ include "bulrush.admission.noApply" . | indent 8 | trim }}
      message: The manager may not use server-side apply on a policy
      reason: Forbidden
{{- end }}
{{- if include "bulrush.restore.enabled" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-restore
  labels:
    {{- include "bulrush.labels" (list . "bulrush-admission") | nindent 4 }}
rules:
  - apiGroups: [bulrush.io]
    resources: [deadlines]
    verbs: [restore]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, update, delete]
  - apiGroups: [policy.networking.k8s.io]
    resources: [clusternetworkpolicies, adminnetworkpolicies, baselineadminnetworkpolicies]
    verbs: [get, list, update, delete]
  - apiGroups: [crd.projectcalico.org, projectcalico.org]
    resources: [networkpolicies, globalnetworkpolicies]
    verbs: [get, list, update, delete]
  # status-events.yaml confines these.
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
  # For bulrush-tiers.
  - apiGroups: [projectcalico.org]
    resources: [tiers]
    verbs: [get]
  - apiGroups: [projectcalico.org]
    resources: [tier.networkpolicies, tier.globalnetworkpolicies]
    verbs: [get, list, update, delete]
{{- end }}
{{- if and .Values.admissionPolicies.enabled (include "bulrush.policyStatus.enabled" .) }}
{{- $name := "bulrush-status-annotation" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "bulrush.labels" (list . "bulrush-admission") | nindent 4 }}
rules:
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "bulrush.labels" (list . "bulrush-admission") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: bulrush-manager
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
