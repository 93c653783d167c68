{{- /*
A kubelet may create a mirror pod in any namespace, with any labels, and write its status. Services select by labels alone,
so such a pod would become an endpoint of Typha or the manager.
*/ -}}
{{- if .Values.admissionPolicies.enabled }}
{{ include "bulrush.admission.policy" (list . "bulrush-mirror-pods") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [pods, pods/status]
  matchConditions:
    # NodeRestriction keeps a kubelet from relabeling its other pods, but a cluster can run without that plugin.
    - name: mirror-or-relabeled-by-kubelet
      expression: >-
        'kubernetes.io/config.mirror' in object.metadata.?annotations.orValue({}) ||
        request.userInfo.username.startsWith('system:node:') &&
        (oldObject == null || object.metadata.?labels.orValue({}) != oldObject.metadata.?labels.orValue({}))
  validations:
    - expression: >-
        object.metadata.?labels[?'app.kubernetes.io/name'].orValue('') != 'bulrush' &&
        !object.metadata.?labels[?'k8s-app'].orValue('').matches('^(calico-typha$|bulrush-)')
      message: A kubelet may not give a pod the labels of Bulrush. Change the labels k8s-app and app.kubernetes.io/name of the static pod
      reason: Forbidden
{{- if .Values.admissionPolicies.mirrorPodConsent }}
---
{{ include "bulrush.admission.policy" (list . "bulrush-mirror-consent") }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
  matchConditions:
    - name: mirror-on-pod-network
      expression: >-
        'kubernetes.io/config.mirror' in object.metadata.?annotations.orValue({}) &&
        !object.spec.?hostNetwork.orValue(false)
  validations:
    - expression: namespaceObject.metadata.?labels[?'bulrush.io/mirror-pods'].orValue('') == 'allowed'
      message: A static pod outside the host network requires the Namespace label bulrush.io/mirror-pods=allowed
      reason: Forbidden
{{- end }}
{{- end }}
