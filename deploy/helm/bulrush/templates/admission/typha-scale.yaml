{{- /* With no replica left, nothing would scale Typha up again. packages/fleet/src/limits/replica-count.ts has the same upper bound. */ -}}
{{- if .Values.admissionPolicies.enabled }}
{{ include "bulrush.admission.policy" (list . "bulrush-typha-scale") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [deployments/scale]
  matchConditions:
    - name: typha
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-typha$')
  variables:
    # A Scale omits a count of zero.
    - name: replicas
      expression: object.?spec.?replicas.orValue(0)
  validations:
    - expression: variables.replicas >= 1 && (variables.replicas <= 200 || variables.replicas < oldObject.?spec.?replicas.orValue(0))
      message: Typha may not scale itself to zero or above 200 replicas
      reason: Forbidden
{{- end }}
