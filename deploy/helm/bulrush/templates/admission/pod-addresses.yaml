{{- if .Values.admissionPolicies.enabled }}
{{ include "bulrush.admission.policy" (list . "bulrush-pod-addresses") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        # The API server copies the annotations of a Binding to its pod.
        resources: [pods, pods/status, pods/binding, bindings]
  variables:
    - name: before
      expression: "oldObject == null ? {} : oldObject.metadata.?annotations.orValue({})"
    - name: after
      expression: object.metadata.?annotations.orValue({})
    - name: changedReports
      expression: >-
        ['cni.projectcalico.org/podIP', 'cni.projectcalico.org/podIPs', 'cni.projectcalico.org/containerID',
        'vpc.amazonaws.com/pod-ips'].filter(key, variables.after[?key] != variables.before[?key])
    - name: changedRequests
      expression: >-
        ['cni.projectcalico.org/floatingIPs', 'cni.projectcalico.org/allowedSourcePrefixes',
        'cni.projectcalico.org/ipAddrsNoIpam']
        .filter(key, key in variables.after && variables.after[?key] != variables.before[?key])
    - name: mayAssign
      expression: authorizer.group('bulrush.io').resource('podaddresses').check('assign').allowed()
    # Kubelets and CNI plugins update existing pods. Workload controllers may also patch all pods, but they create pods
    # from tenants' templates, so that permission does not count for CREATE. The agent's permission on pods/status is
    # only for bulrush-early-addresses.
    - name: mayReport
      expression: >-
        request.operation == 'UPDATE' &&
        request.userInfo.username != 'system:serviceaccount:{{ .Release.Namespace }}:bulrush-agent' &&
        ('system:nodes' in request.userInfo.groups ||
        ['patch', 'update'].exists(verb,
        authorizer.group('').resource('pods').subresource(request.?subResource.orValue('')).check(verb).allowed()))
  validations:
    - expression: size(variables.changedReports) == 0 || variables.mayReport || variables.mayAssign
      messageExpression: >-
        'Only the CNI plugin may change the annotation ' + variables.changedReports[0] + (oldObject != null ? '. Keep its stored value' :
        '. Remove ' + variables.changedReports.join(', ') + ' {{ include "bulrush.admission.copyRemedy" . }}')
      reason: Forbidden
    - expression: >-
        size(variables.changedRequests) == 0 ||
        namespaceObject.metadata.?labels[?'bulrush.io/address-requests'].orValue('') == 'allowed' || variables.mayAssign
      messageExpression: >-
        'The annotation ' + variables.changedRequests[0] + ' requires the Namespace label bulrush.io/address-requests=allowed. ' +
        'Remove the annotation, or ask an administrator to label the Namespace'
      reason: Forbidden
    - expression: >-
        request.?subResource.orValue('') != 'status' ||
        dyn(object).?status.?podIPs == dyn(oldObject).?status.?podIPs || variables.mayReport || variables.mayAssign
      message: Only the kubelet may change status.podIPs
      reason: Forbidden
{{- end }}
