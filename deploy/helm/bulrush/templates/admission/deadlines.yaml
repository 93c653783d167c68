{{- /*
A previous spec is a second spec that no other admission control reads, and a deadline makes the manager delete or rewrite
the policy. Both are therefore a privilege. Staged policies never revert.
*/ -}}
{{- if .Values.admissionPolicies.enabled }}
{{ include "bulrush.admission.policy" (list . "bulrush-deadlines") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      {{- include "bulrush.admission.policyKinds" "CREATE, UPDATE" | nindent 6 }}
  variables:
    - name: before
      expression: "oldObject == null ? {} : oldObject.metadata.?annotations.orValue({})"
    - name: after
      expression: object.metadata.?annotations.orValue({})
    # Removing the deadline confirms a change. Removing only the previous spec would make it a deletion.
    - name: needsPrivilege
      expression: >-
        ['bulrush.io/confirm-by', 'bulrush.io/previous-spec'].exists(key, variables.after[?key] != variables.before[?key] &&
        (key in variables.after || 'bulrush.io/confirm-by' in variables.after))
    - name: nested
      expression: variables.after[?'projectcalico.org/metadata'].orValue('')
  validations:
    - expression: >-
        !variables.needsPrivilege ||
        authorizer.group('bulrush.io').resource('deadlines').namespace(request.?namespace.orValue('')).check('set').allowed()
      message: >-
        Adding or changing the annotation bulrush.io/confirm-by or bulrush.io/previous-spec requires the verb set on deadlines
        in the API group bulrush.io. Ask an administrator to bind the ClusterRole bulrush-deadlines to you
      reason: Forbidden
    # Bulrush ignores a deadline there, however it is spelled. This tells the author, whose change would never revert.
    - expression: >-
        !variables.nested.matches('"bulrush[.]io/(confirm-by|previous-spec)"') ||
        variables.nested == variables.before[?'projectcalico.org/metadata'].orValue('')
      message: >-
        A deadline or previous spec inside the annotation projectcalico.org/metadata has no effect. Set it with bulrushctl, or
        on the object in crd.projectcalico.org, which requires the ClusterRole bulrush-deadlines
      reason: Forbidden
---
# The chart binds this role to nobody. A RoleBinding grants it for one namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-deadlines
  labels:
    {{- include "bulrush.labels" (list . "bulrush-admission") | nindent 4 }}
rules:
  - apiGroups: [bulrush.io]
    resources: [deadlines]
    verbs: [set]
{{- end }}
