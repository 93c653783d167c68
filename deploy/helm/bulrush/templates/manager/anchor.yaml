{{- /*
A record in a node's directory is useful only if the next manager starts on that node, but the scheduler knows nothing of a
pod that is gone. This idle pod follows the manager, and marks its node while it is replaced: in an upgrade, the old anchor
stays until the new manager has been placed. A node name in the manifest would need a lookup, which plain manifests and
Argo CD lack, and a local PersistentVolume would keep the manager Pending once its node is gone.
*/ -}}
{{- if eq (include "bulrush.manager.storage" .) "node" }}
{{- $pod := include "bulrush.helperPod" (list . list) | fromYaml }}
{{- $term := include "bulrush.manager.sameNodeAs" "bulrush-manager" | fromYaml }}
{{- $_ := merge $pod (dict "affinity" (dict "podAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term)))) -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-record-anchor") | nindent 2 }}
spec:
  # The count is left at its default of 1, because the manager scales the anchor down and up to make it follow.
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      k8s-app: bulrush-record-anchor
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  template:
    metadata:
      labels:
        {{- include "bulrush.podLabels" (list . "bulrush-record-anchor") | nindent 8 }}
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      {{- toYaml $pod | nindent 6 }}
      containers:
        - name: bulrush-record-anchor
          image: {{ include "bulrush.image" (list . "bulrush-typha") }}
          command: [sleep, infinity]
          {{- include "bulrush.containerDefaults" (list . list) | nindent 10 }}
          resources:
            requests: {cpu: 1m, memory: 16Mi}
            limits: {memory: 32Mi}
{{- end }}
