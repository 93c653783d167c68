{{- /*
Rejects unknown fields, with one policy per kind. The search is a match condition, because the API server evaluates a
messageExpression even for a request that it admits.
*/ -}}
{{- if .Values.admissionPolicies.enabled }}
{{- /* Felix still enforces policy during a migration, so a write that Calico accepts must succeed. */}}
{{- $action := ternary "Warn" "Deny" .Values.migration.enabled }}
{{- range $plural, $check := .Files.Get "files/field-checks.yaml" | fromYaml }}
---
{{ include "bulrush.admission.policy" (list $ (print "bulrush-fields-" $plural) $action) }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: {{ toJson $check.resourceRules }}
  matchConditions:
    {{- include "bulrush.admission.notAComponent" $ | nindent 4 }}
    - name: content-changed
      expression: >-
        oldObject == null ||
        dyn(object).exists(field, !(field in ['metadata', 'status']) && dyn(object)[?field] != dyn(oldObject)[?field])
    - name: has-unknown-field
      expression: >-
        {{ $check.hasUnknown }}
  variables:
    {{- range $check.variables }}
    - name: {{ .name }}
      expression: >-
        {{ .expression }}
    {{- end }}
  validations:
    - expression: "false"
      message: The object has an unknown field; run bulrushctl validate to find it
      messageExpression: variables.root.substring(1)
{{- end }}
{{- end }}
