{{- /* RBAC cannot limit Events by name or subject. */ -}}
{{- if and (include "bulrush.manager.enabled" .) .Values.admissionPolicies.enabled }}
{{ include "bulrush.admission.policy" (list . "bulrush-status-events") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [events]
    # An Event of events.k8s.io has other fields, and the manager has no permission in that group.
    matchPolicy: Exact
  matchConditions:
    - name: manager
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-manager$')
  validations:
    - expression: >-
        object.metadata.name.startsWith('bulrush.') &&
        object.involvedObject.?apiVersion.orValue('').matches('^((crd[.])?projectcalico[.]org|(policy[.])?networking[.]k8s[.]io)/') &&
        object.involvedObject.?kind.orValue('').endsWith('NetworkPolicy')
      message: The manager may write only its own Events, which are named bulrush.* and concern a network policy
      reason: Forbidden
{{- end }}
