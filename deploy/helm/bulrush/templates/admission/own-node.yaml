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
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:bulrush-agent'
  variables:
    - name: before
      expression: oldObject.metadata.?annotations.orValue({})
    - name: after
      expression: object.metadata.?annotations.orValue({})
    - name: writable
      expression: >-
        ['BulrushNetworking', 'IPv4Address', 'IPv6Address', 'IPv4IPIPTunnelAddr', 'IPv4VXLANTunnelAddr',
        'IPv6VXLANTunnelAddr', 'IPv4WireguardInterfaceAddr', 'IPv6WireguardInterfaceAddr', 'WireguardPublicKey',
        'WireguardPublicKeyV6'].map(name, 'projectcalico.org/' + name)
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
{{- end }}
