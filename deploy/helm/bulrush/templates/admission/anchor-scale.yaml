{{- /* The manager replaces the anchor of its record by scaling it down and up. It must not fill the cluster with pods. */ -}}
{{- if and .Values.admissionPolicies.enabled (include "bulrush.manager.enabled" .) }}
{{ include "bulrush.admission.policy" (list . "bulrush-anchor-scale") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [deployments/scale]
  matchConditions:
    - name: manager
      expression: {{ include "bulrush.admission.isManager" . }}
  validations:
    - expression: object.?spec.?replicas.orValue(0) <= 1
      message: The manager may not scale the anchor of its record above one replica
      reason: Forbidden
{{- end }}
