{{- if include "bulrush.manager.enabled" . -}}
{{- $manager := .Values.manager }}
{{- $export := $manager.flowExport }}
{{- $storage := include "bulrush.manager.storage" . }}
{{- $hasWebhook := include "bulrush.webhook.enabled" . }}
{{- /* Cluster DNS needs the pod network, so only a manager that may have to resolve a Service's name depends on it. */}}
{{- $dnsPolicy := $manager.dnsPolicy | default (empty (or $manager.postgresql.secret $export.otlpEndpoint) | ternary "Default" "ClusterFirstWithHostNet") -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-manager") | nindent 2 }}
  annotations:
    bulrush.io/storage: {{ $storage }}
spec:
  replicas: {{ $manager.replicas }}
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      k8s-app: bulrush-manager
  strategy:
    {{- if has $storage (list "volume" "node") }}
    # The database must have one writer.
    type: Recreate
    {{- else }}
    type: RollingUpdate
    # Without a spare node, a new replica can start only after an old one has released the host ports.
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
    {{- end }}
  template:
    metadata:
      labels:
        {{- merge (include "bulrush.podLabels" (list . "bulrush-manager") | fromYaml) ($manager.podLabels | default dict) | toYaml | nindent 8 }}
      annotations:
        {{- merge dict ($manager.podAnnotations | default dict) (dict "cluster-autoscaler.kubernetes.io/safe-to-evict" "true") | toYaml | nindent 8 }}
    spec:
      serviceAccountName: bulrush-manager
      {{- /*
      A stopping pod would hold its host ports, and send its successor to another node and a new record. Without a grace
      period, the API server removes it at once, and the kubelet still gives the process 2 s.
      */}}
      terminationGracePeriodSeconds: {{ eq $storage "node" | ternary 0 30 }}
      {{- $pod := include "bulrush.helperPod" (list . list) | replace "dnsPolicy: Default" (print "dnsPolicy: " $dnsPolicy) }}
      {{- if or $export.file (eq $storage "node") }}
        {{- /* Only the agent's SELinux type may write to a host path. */}}
        {{- $fields := fromYaml $pod }}
        {{- $_ := merge $fields.securityContext (pick (.Values.agent.podSecurityContext | default dict) "seLinuxOptions" | deepCopy) }}
        {{- if eq $storage "node" }}
          {{- $preference := dict "weight" 100 "podAffinityTerm" (include "bulrush.manager.sameNodeAs" "bulrush-record-anchor" | fromYaml) }}
          {{- $_ = merge $fields (dict "affinity" (dict "podAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" (list $preference)))) }}
        {{- end }}
        {{- toYaml $fields | nindent 6 }}
      # The kubelet creates a host path for root. If a chown fails, the manager reports that it cannot write there.
      initContainers:
        {{- $user := printf "%d:%d" (int $fields.securityContext.runAsUser) (int $fields.securityContext.runAsGroup) }}
        {{- $directories := dict }}
        {{- if eq $storage "node" }}{{ $_ = set $directories "state" "/var/lib/bulrush-manager" }}{{ end }}
        {{- if $export.file }}{{ $_ = set $directories "flow-logs" "/var/log/calico/flowlogs" }}{{ end }}
        {{- range $volume, $path := $directories }}
        {{- include "bulrush.manager.rootContainer" (dict "root" $ "name" (print "own-" $volume) "image" "bulrush-typha"
          "command" (printf "chown -hR %s %s || true" $user $path) "mount" (printf "{name: %s, mountPath: %s}" $volume $path)) | nindent 8 }}
        {{- end }}
      {{- else }}
      {{- $pod | nindent 6 }}
      {{- end }}
      containers:
        - name: bulrush-manager
          image: {{ include "bulrush.image" (list . "bulrush-typha") }}
          command: [bulrush-manager]
          {{- include "bulrush.containerDefaults" (list . list) | nindent 10 }}
          env:
            {{- include "bulrush.mergeEnv" (list (include "bulrush.manager.env" .) $manager.extraEnv) | nindent 12 }}
          ports:
            {{- include "bulrush.manager.ports" . | nindent 12 }}
          {{- include "bulrush.probes" 9086 | nindent 10 }}
          resources:
            {{- include "bulrush.resources" (list . "manager") | nindent 12 }}
          volumeMounts:
            - {name: tls, mountPath: /etc/bulrush/tls, readOnly: true}
            - {name: client-tls, mountPath: /etc/bulrush/client-tls, readOnly: true}
            - {name: token, mountPath: /etc/bulrush/token, readOnly: true}
            {{- if $hasWebhook }}
            - {name: webhook, mountPath: /etc/bulrush/webhook, readOnly: true}
            {{- end }}
            {{- if ne $storage "postgresql" }}
            - {name: state, mountPath: /var/lib/bulrush-manager}
            {{- else }}
            - {name: postgresql, mountPath: /etc/bulrush/postgresql, readOnly: true}
            {{- end }}
            {{- if $export.file }}
            - {name: flow-logs, mountPath: /var/log/calico/flowlogs}
            {{- end }}
            {{- if $export.otlpSecret }}
            - {name: otlp, mountPath: /etc/bulrush/otlp, readOnly: true}
            {{- end }}
      volumes:
        - name: tls
          secret: {secretName: bulrush-manager-certs, defaultMode: 288} # 0440
        {{- include "bulrush.tlsVolume" (list . "node-certs") | replace "- name: tls" "- name: client-tls" | nindent 8 }}
        {{- include "bulrush.tokenVolume" (dict "token" "bulrush-admin" "typha" "bulrush-typha") | nindent 8 }}
        {{- if $hasWebhook }}
        {{- include "bulrush.webhookVolume" "bulrush-manager-webhook" | nindent 8 }}
        {{- end }}
        {{- if eq $storage "volume" }}
        - name: state
          persistentVolumeClaim: {claimName: bulrush-manager}
        {{- else if eq $storage "node" }}
        - name: state
          {{- include "bulrush.manager.nodeVolume" . | nindent 10 }}
        {{- else if eq $storage "ephemeral" }}
        - name: state
          emptyDir: {sizeLimit: {{ include "bulrush.manager.storageSize" . | quote }}}
        {{- else }}
        # For the certificate files that the URI names.
        - name: postgresql
          secret: {secretName: {{ quote $manager.postgresql.secret }}, defaultMode: 288} # 0440
        {{- end }}
        {{- if $export.file }}
        - name: flow-logs
          hostPath: {path: /var/log/calico/flowlogs, type: DirectoryOrCreate}
        {{- end }}
        {{- /* A missing Secret must not keep the manager from starting. */}}
        {{- with $export.otlpSecret }}
        - name: otlp
          secret: {secretName: {{ quote . }}, optional: true}
        {{- end }}
{{- end }}
