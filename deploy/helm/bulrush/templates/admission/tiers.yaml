{{- if .Values.admissionPolicies.enabled }}
{{ include "bulrush.admission.policy" (list . "bulrush-tiers") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [projectcalico.org, crd.projectcalico.org]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [networkpolicies, globalnetworkpolicies, stagednetworkpolicies, stagedglobalnetworkpolicies]
  variables:
    - name: name
      expression: "object == null ? oldObject.metadata.name : object.metadata.name"
    - name: verb
      expression: request.operation.lowerAscii()
    - name: resource
      expression: "'tier.' + request.resource.resource"
    - name: newTier
      expression: "object == null ? '' : object.?spec.?tier.orValue('')"
    - name: oldTier
      expression: "oldObject == null ? '' : oldObject.?spec.?tier.orValue('')"
    # The API server allows two authorization checks per expression, so the checks are separate variables.
    {{- range $tier := list "newTier" "oldTier" }}
    - name: {{ $tier }}Owned
      expression: authorizer.group(request.resource.group).resource('tiers').name(variables.{{ $tier }}).check('update').allowed()
    - name: {{ $tier }}Visible
      expression: authorizer.group('projectcalico.org').resource('tiers').name(variables.{{ $tier }}).check('get').allowed()
    - name: {{ $tier }}Granted
      expression: >-
        [string(variables.{{ $tier }}) + '.*', string(variables.name)].exists(name,
        authorizer.group('projectcalico.org').resource(variables.resource).namespace(request.?namespace.orValue(''))
        .name(name).check(variables.verb).allowed())
    {{- end }}
  validations:
    {{- range $tier := list "newTier" "oldTier" }}
    - expression: >-
        variables.{{ $tier }} in ['', 'default'] || variables.{{ $tier }}Owned ||
        (variables.{{ $tier }}Visible && variables.{{ $tier }}Granted)
      messageExpression: >-
        'Tier ' + string(variables.{{ $tier }}) + ' requires get on the Tier and ' + variables.verb + ' on ' +
        variables.resource + ' named ' + string(variables.{{ $tier }}) + '.* in the API group projectcalico.org'
      reason: Forbidden
    {{- end }}
{{- end }}
