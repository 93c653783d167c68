{{/* Non-empty if the admission policies are installed. Their API is stable from Kubernetes 1.30. */}}
{{- define "bulrush.admission.enabled" -}}
{{ if and .Values.admissionPolicies.enabled (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}true{{ end }}
{{- end }}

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
