{{- $agent := .Values.agent -}}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-agent") | nindent 2 }}
  {{- /* "bulrushctl status" compares this with the number of nodes. */}}
  {{- with include "bulrush.sizedForNodes" . }}
  annotations:
    bulrush.io/sized-for-nodes: {{ quote . }}
  {{- end }}
spec:
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      k8s-app: bulrush-agent
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: {{ $agent.maxUnavailable }}
  template:
    metadata:
      labels:
        {{- merge (include "bulrush.podLabels" (list . "bulrush-agent") | fromYaml) ($agent.podLabels | default dict) | toYaml | nindent 8 }}
      {{- with $agent.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: bulrush-agent
      terminationGracePeriodSeconds: 15
      {{- include "bulrush.agent.pod" . | nindent 6 }}
      {{- with include "bulrush.agent.affinity" . | fromYaml }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: bulrush-agent
          {{- include "bulrush.agent.container" . | nindent 10 }}
          env:
            {{- include "bulrush.mergeEnv" (list (include "bulrush.agent.env" .) $agent.extraEnv) | nindent 12 }}
          {{- if .Values.monitoring.enabled }}
          ports:
            - name: metrics
              containerPort: {{ .Values.monitoring.agentPort }}
              protocol: TCP
          {{- end }}
          {{- include "bulrush.probes" 9099 | nindent 10 }}
          volumeMounts:
            - {name: tls, mountPath: /etc/bulrush/tls, readOnly: true}
            - {name: token, mountPath: /etc/bulrush/token, readOnly: true}
            {{- include "bulrush.agent.volumeMounts" . | nindent 12 }}
      volumes:
        {{- include "bulrush.agent.credentials" . | nindent 8 }}
        {{- include "bulrush.agent.volumes" . | nindent 8 }}
