{{- /*
Keeps pods from capturing Bulrush's probes and tokens with a hostPort, and from taking a port while a rollout has released
it. See ../_ports.tpl. A pod in the host network can listen on any port without declaring it, so it is not checked.
*/ -}}
{{- if .Values.admissionPolicies.enabled }}
{{ include "bulrush.admission.policy" (list . "bulrush-host-ports") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      # The ports of a pod cannot change.
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
  matchConditions:
    - name: pod-network
      expression: "!object.spec.?hostNetwork.orValue(false)"
  variables:
    - name: reserved
      expression: {{ include "bulrush.hostPorts" . | quote }}
  validations:
    - expression: >-
        [object.spec.containers, object.spec.?initContainers.orValue([])].all(containers, containers.all(container,
        container.?ports.orValue([]).all(port,
        port.?protocol.orValue('TCP') != 'TCP' || !(port.?hostPort.orValue(0) in variables.reserved))))
      message: Bulrush listens on the nodes' TCP ports {{ include "bulrush.hostPorts" . | fromJsonArray | sortAlpha | join ", " }}. Choose another hostPort
      reason: Forbidden
{{- end }}
