{{- if and .Values.admissionPolicies.enabled (include "bulrush.bgp" .) }}
{{ include "bulrush.admission.policy" (list . "bulrush-own-node-status") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [crd.projectcalico.org, projectcalico.org]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [caliconodestatuses, caliconodestatuses/status]
  matchConditions:
    - name: agent
      expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:bulrush-agent'
  validations:
    - expression: oldObject.?spec.?node.orValue('') in request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([])
      message: A node may write only a CalicoNodeStatus whose spec.node is the node that its ServiceAccount token is bound to
      reason: Forbidden
    - expression: >-
        object.?spec == oldObject.?spec &&
        {{ include "bulrush.admission.unchanged" (list "metadata" "'generation', 'managedFields'") | indent 8 | trim }}
      message: A node may change only the status of a CalicoNodeStatus
      reason: Forbidden
---
{{- /* A kubelet may annotate its own Node. bulrush-own-node keeps the agent from these annotations. */}}
{{ include "bulrush.admission.policy" (list . "bulrush-bgp-role") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [nodes, nodes/status]
  matchConditions:
    - name: kubelet
      expression: request.userInfo.username.startsWith('system:node:')
  validations:
    # Selectors also match the labels in projectcalico.org/labels, which NodeRestriction does not check.
    - expression: >-
        ['RouteReflectorClusterID', 'ASNumber', 'labels'].map(name, 'projectcalico.org/' + name).all(key,
        object.metadata.?annotations[?key].orValue('') ==
        (oldObject == null ? '' : oldObject.metadata.?annotations[?key].orValue('')))
      message: A node may not change its own annotations projectcalico.org/RouteReflectorClusterID, ASNumber and labels
      reason: Forbidden
    # Every node routes a pod CIDR to its Node, whatever addresses it covers.
    - expression: >-
        object.?spec.?podCIDRs.orValue([]) == (oldObject == null ? [] : oldObject.?spec.?podCIDRs.orValue([]))
      message: A node may not choose its own pod CIDRs; kube-controller-manager assigns them
      reason: Forbidden
{{- end }}
