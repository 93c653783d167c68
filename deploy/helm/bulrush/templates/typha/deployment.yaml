{{- $typha := .Values.typha }}
{{- $hasWebhook := include "bulrush.webhook.enabled" . }}
{{- $scalesItself := include "bulrush.typha.scalesItself" . }}
{{- $replicas := include "bulrush.typha.replicas" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "bulrush.metadata" (list . "calico-typha") | nindent 2 }}
  {{- if not $replicas }}
  annotations:
    bulrush.io/replicas-omitted: "true"
  {{- end }}
spec:
  {{- if $replicas }}
  replicas: {{ $replicas }}
  {{- end }}
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      k8s-app: calico-typha
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 100%
      # Without a spare node, a new replica can start only after an old one has released the host port.
      maxUnavailable: 1
  template:
    metadata:
      labels:
        {{- merge (include "bulrush.podLabels" (list . "calico-typha") | fromYaml) ($typha.podLabels | default dict) | toYaml | nindent 8 }}
      annotations:
        {{- merge dict ($typha.podAnnotations | default dict) (dict "cluster-autoscaler.kubernetes.io/safe-to-evict" "true") | toYaml | nindent 8 }}
        {{- if not (include "bulrush.manager.enabled" .) }}
        # Tells bulrushctl that no manager is missing.
        bulrush.io/manager: disabled
        {{- end }}
    spec:
      serviceAccountName: bulrush-typha
      terminationGracePeriodSeconds: 300
      {{- include "bulrush.podDefaults" (list . $typha) | nindent 6 }}
      {{- include "bulrush.nonRoot" . | nindent 6 }}
      tolerations:
        {{- include "bulrush.typha.tolerations" . | nindent 8 }}
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: {{ if include "bulrush.networking" . }}120{{ else }}30{{ end }}}
      {{- with $typha.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              k8s-app: calico-typha
      containers:
        - name: calico-typha
          image: {{ include "bulrush.image" (list . "bulrush-typha") }}
          {{- include "bulrush.containerDefaults" (list . list) | nindent 10 }}
          env:
            {{- include "bulrush.mergeEnv" (list (include "bulrush.typha.env" .) $typha.extraEnv) | nindent 12 }}
          ports:
            {{- include "bulrush.typha.ports" . | nindent 12 }}
          {{- include "bulrush.probes" $typha.healthPort | nindent 10 }}
          resources:
            {{- include "bulrush.resources" (list . "typha") | nindent 12 }}
          volumeMounts:
            - {name: tls, mountPath: /etc/bulrush/tls, readOnly: true}
            - {name: token, mountPath: /etc/bulrush/token, readOnly: true}
            {{- if $hasWebhook }}
            - {name: webhook, mountPath: /etc/bulrush/webhook, readOnly: true}
            {{- end }}
      {{- /* No emptyDir: it would make "kubectl drain" refuse the node without an extra flag. */}}
      volumes:
        {{- include "bulrush.tlsVolume" (list . "typha-certs") | nindent 8 }}
        {{- include "bulrush.tokenVolume" (dict "token" "bulrush-admin") | nindent 8 }}
        {{- if $hasWebhook }}
        {{- include "bulrush.webhookVolume" "typha-webhook" | nindent 8 }}
        {{- end }}
{{- $hasOneNode := eq (include "bulrush.nodeCount" .) "1" }}
{{- $hasOneReplica := or $hasOneNode (eq $replicas "1") }}
{{- if and $typha.podDisruptionBudget.enabled (or $scalesItself (not $hasOneReplica)) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "bulrush.metadata" (list . "calico-typha") | nindent 2 }}
spec:
  {{- if $hasOneNode }}
  # This lets the only node be drained, and still paces evictions if the cluster grows before the next upgrade.
  maxUnavailable: 1
  {{- else }}
  # Typha removes a replica that no node can run, which would renew a budget of maxUnavailable after each eviction.
  minAvailable: 1
  {{- end }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      k8s-app: calico-typha
{{- end }}
