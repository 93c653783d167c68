{{- if .Values.admissionPolicies.enabled }}
{{ include "bulrush.admission.policy" (list . "bulrush-own-node") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [nodes, nodes/status]
  matchConditions:
    # Matches the account in any namespace, so that the agent stays confined if a tool such as Kustomize moves it.
    - name: agent
      expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:bulrush-agent$')
  variables:
    - name: before
      expression: oldObject.metadata.?annotations.orValue({})
    - name: after
      expression: object.metadata.?annotations.orValue({})
    # The permission to patch the Node itself is only for the startup taint.
    - name: writable
      expression: >-
        request.?subResource.orValue('') != 'status' ? [] :
        ['BulrushNetworking', 'IPv4Address', 'IPv6Address', 'IPv4IPIPTunnelAddr', 'IPv4VXLANTunnelAddr',
        'IPv6VXLANTunnelAddr', 'IPv4WireguardInterfaceAddr', 'IPv6WireguardInterfaceAddr', 'WireguardPublicKey',
        'WireguardPublicKeyV6'].map(name, 'projectcalico.org/' + name)
    - name: taintsBefore
      expression: dyn(oldObject.spec).?taints.orValue([])
    - name: taintsAfter
      expression: dyn(object.spec).?taints.orValue([])
  validations:
    - expression: object.metadata.name in request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([])
      message: An agent may change only the Node that its ServiceAccount token is bound to
      reason: Forbidden
    # The status subresource also accepts metadata. With labels, a node could attract other nodes' workloads.
    - expression: >-
        {{ include "bulrush.admission.unchanged" (list "metadata" "'annotations', 'managedFields'") | indent 8 | trim }} &&
        [variables.before, variables.after].all(annotations, annotations.all(key,
        key in variables.writable || variables.after[?key] == variables.before[?key]))
      message: An agent may change only the annotations of its Node that hold its addresses and WireGuard keys
      reason: Forbidden
    # The addresses in the status outrank those in annotations, so only the kubelet may report them.
    - expression: >-
        {{ include "bulrush.admission.unchanged" (list "status" "'conditions'") | indent 8 | trim }} &&
        object.status.?conditions.orValue([]).filter(condition, condition.type != 'NetworkUnavailable') ==
        oldObject.status.?conditions.orValue([]).filter(condition, condition.type != 'NetworkUnavailable')
      message: An agent may change only the condition NetworkUnavailable in the status of its Node
      reason: Forbidden
    - expression: >-
        {{ include "bulrush.admission.unchanged" (list "spec" "'taints'") | indent 8 | trim }} &&
        (variables.taintsAfter == variables.taintsBefore || variables.taintsAfter ==
        variables.taintsBefore.filter(taint, !(taint.key in {{ include "bulrush.startupTaint.keys" . | fromYamlArray | toJson }})))
      message: An agent may change the spec of its Node only by removing the startup taint
      reason: Forbidden
{{- /* This permission is not in the agent's own role, which the cleanup pods reuse after Helm has deleted the policy. */}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: bulrush-startup-taint
  labels:
    {{- include "bulrush.labels" (list . "bulrush-admission") | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: bulrush-startup-taint
  labels:
    {{- include "bulrush.labels" (list . "bulrush-admission") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: bulrush-startup-taint
subjects:
  - kind: ServiceAccount
    name: bulrush-agent
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
