{{- /*
"kubectl describe" shows no Events for a Kubernetes NetworkPolicy, so its status is an annotation. The permission to patch
it and the policy that confines the permission share a file, so that neither is installed without the other.
*/ -}}
{{- if and .Values.admissionPolicies.enabled (include "bulrush.policyStatus.enabled" .) }}
{{- $name := "bulrush-status-annotation" }}
{{ include "bulrush.admission.policy" (list . $name) }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [networking.k8s.io]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [networkpolicies]
  # Matches the account in any namespace, so that the writer stays confined if a tool such as Kustomize moves it.
  matchConditions:
    - name: status-writer
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-manager$')
  variables:
    - name: key
      expression: "'bulrush.io/status'"
    - name: before
      expression: oldObject.metadata.?annotations.orValue({})
    - name: after
      expression: object.metadata.?annotations.orValue({})
    - name: appliedBefore
      expression: dyn(oldObject.metadata).?managedFields.orValue([]).filter(entry, entry.operation == 'Apply')
  validations:
    - expression: >-
        dyn(object).?spec == dyn(oldObject).?spec &&
        {{ include "bulrush.admission.unchanged" (list "metadata" "'annotations', 'managedFields'") | indent 8 | trim }} &&
        [variables.before, variables.after].all(annotations, annotations.all(key,
        key == variables.key || variables.after[?key] == variables.before[?key]))
      message: The status writer may change only the annotation bulrush.io/status of a NetworkPolicy
      reason: Forbidden
    # A co-owned field would outlive its removal by the real owner.
    - expression: >-
        {{ include "bulrush.admission.noApply" . | indent 8 | trim }}
      message: The status writer may not use server-side apply on a NetworkPolicy
      reason: Forbidden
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
