{{- /*
The agent's permission to patch pods/status, and the policy that confines it. They share a file so that no value and no
plain manifest installs one without the other. The cleanup pods reuse the agent's other rules, but run after Helm has
deleted the policy, so they must not get this one.
*/ -}}
{{- if .Values.admissionPolicies.enabled }}
{{- $name := "bulrush-early-addresses" }}
{{- $byte := "(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])" }}
{{- $group := "[0-9a-f]{1,4}" }}
{{- $groups := printf "(%s(:%s)*)?" $group $group }}
{{ include "bulrush.admission.policy" (list . $name) }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        # The API server copies the annotations of a Binding to its pod. The other subresources discard metadata.
        resources: [pods, pods/status, pods/binding, bindings]
  # Every write to a pod in the cluster gets this far, and almost none needs the validations.
  matchConditions:
    - name: agent-or-annotation
      expression: >-
        request.userInfo.username.endsWith(':bulrush-agent') ||
        object.metadata.?annotations[?'bulrush.io/pod-ips'] !=
        (oldObject == null ? optional.none() : oldObject.metadata.?annotations[?'bulrush.io/pod-ips'])
  variables:
    - name: key
      expression: "'bulrush.io/pod-ips'"
    - name: before
      expression: "oldObject == null ? {} : oldObject.metadata.?annotations.orValue({})"
    - name: after
      expression: object.metadata.?annotations.orValue({})
    # Matches the account in any namespace, so that the agent stays confined if a tool such as Kustomize moves it.
    - name: isConfined
      expression: >-
        request.?subResource.orValue('') == 'status' &&
        request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-agent$')
    - name: appliedBefore
      expression: dyn(oldObject.metadata).?managedFields.orValue([]).filter(entry, entry.operation == 'Apply')
  validations:
    - expression: >-
        variables.after[?variables.key] == variables.before[?variables.key] || variables.isConfined &&
        request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:bulrush-agent'
      messageExpression: >-
        'Only the Bulrush agent may set, change or remove the annotation bulrush.io/pod-ips. ' +
        (oldObject == null ? 'Remove it {{ include "bulrush.admission.copyRemedy" . }}' : 'Keep its stored value')
      reason: Forbidden
    - expression: >-
        !variables.isConfined ||
        dyn(oldObject).spec.?nodeName.orValue('') in request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([])
      message: An agent may change only the pods of the node that its ServiceAccount token is bound to
      reason: Forbidden
    # The status subresource discards changes to the spec, but accepts most of the metadata.
    - expression: >-
        !variables.isConfined || dyn(object).?status == dyn(oldObject).?status &&
        {{ include "bulrush.admission.unchanged" (list "metadata" "'annotations', 'managedFields'") | indent 8 | trim }} &&
        [variables.before, variables.after].all(annotations, annotations.all(key,
        key == variables.key || variables.after[?key] == variables.before[?key]))
      message: An agent may change only the annotation bulrush.io/pod-ips of a pod
      reason: Forbidden
    # Server-side apply could make the agent a co-owner of a label, which would then outlive its removal by the real
    # owner. An entry may change only by losing the annotation, which another manager can have applied unchanged.
    - expression: >-
        !variables.isConfined || {{ include "bulrush.admission.noApply" . | indent 8 | trim }}
      message: An agent may not use server-side apply on a pod
      reason: Forbidden
    # CEL's isIP() needs Kubernetes 1.31.
    - expression: >-
        !variables.isConfined || !(variables.key in variables.after) ||
        [variables.after[variables.key].split(',', 3)].all(addresses, size(addresses) <= 2 && addresses.all(address,
        address.matches('^{{ $byte }}([.]{{ $byte }}){3}$') ||
        address.matches('^{{ $group }}(:{{ $group }}){7}$') ||
        address.matches('^{{ $groups }}::{{ $groups }}$') && size(address.findAll('[^:]+', 8)) < 8))
      message: The annotation bulrush.io/pod-ips must be one or two IP addresses, separated by a comma
      reason: Forbidden
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "bulrush.labels" (list . "bulrush-admission") | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [pods/status]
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
    name: bulrush-agent
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
