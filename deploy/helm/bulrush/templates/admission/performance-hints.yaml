{{- if .Values.admissionPolicies.enabled }}
{{ include "bulrush.admission.policy" (list . "bulrush-performance-hints") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org, crd.projectcalico.org]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [networkpolicies, stagednetworkpolicies]
  validations:
    - expression: >-
        size(object.?spec.?performanceHints.orValue([])) == 0 ||
        (oldObject != null && object.?spec == oldObject.?spec) ||
        {{- /* Only the admission policy bulrush-manager makes this exception safe. */}}
        {{- if include "bulrush.manager.enabled" . }}
        (oldObject != null && object.?spec.?performanceHints == oldObject.?spec.?performanceHints &&
        {{ include "bulrush.admission.isManager" . }}) ||
        {{- end }}
        authorizer.group(request.resource.group).resource('globalnetworkpolicies').check('create').allowed()
      message: spec.performanceHints affects every node and requires permission to create GlobalNetworkPolicies
      reason: Forbidden
{{- end }}
