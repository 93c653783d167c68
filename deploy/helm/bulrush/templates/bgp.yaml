{{- /* A DaemonSet of its own, so that replacing an agent does not restart BIRD. It has the agent's identity and nodes. */}}
{{- if include "bulrush.bgp" . }}
{{- $bgp := .Values.networking.bgp -}}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-bgp") | nindent 2 }}
spec:
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      k8s-app: bulrush-bgp
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: {{ $bgp.maxUnavailable }}
  template:
    metadata:
      labels:
        {{- merge (include "bulrush.podLabels" (list . "bulrush-bgp") | fromYaml) ($bgp.podLabels | default dict) | toYaml | nindent 8 }}
      annotations:
        {{- merge (dict "kubectl.kubernetes.io/default-container" "bgp") ($bgp.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      serviceAccountName: bulrush-agent
      terminationGracePeriodSeconds: 15
      {{- include "bulrush.agent.pod" . | nindent 6 }}
      {{- with (.Values.agent.affinity).nodeAffinity }}
      affinity:
        nodeAffinity:
          {{- toYaml . | nindent 10 }}
      {{- end }}
      containers:
        - name: bgp
          image: {{ include "bulrush.image" (list . "bulrush-bgp") }}
          {{- include "bulrush.containerDefaults" (list . (list "NET_ADMIN")) | nindent 10 }}
          resources:
            {{- toYaml $bgp.resources | nindent 12 }}
          env:
            {{- include "bulrush.mergeEnv" (list (include "bulrush.bgp.env" .) $bgp.extraEnv) | nindent 12 }}
          {{- if .Values.monitoring.enabled }}
          ports:
            - name: metrics
              containerPort: {{ .Values.monitoring.bgpPort }}
              protocol: TCP
          {{- end }}
          {{- include "bulrush.probes" 9089 | nindent 10 }}
          volumeMounts:
            - {name: tls, mountPath: /etc/bulrush/tls, readOnly: true}
            - {name: token, mountPath: /etc/bulrush/token, readOnly: true}
            - {name: run, mountPath: /run/bulrush/bgp}
        - name: bird
          image: {{ include "bulrush.image" (list . "bulrush-bgp") }}
          command: [bulrush-bird]
          {{- include "bulrush.containerDefaults" (list . (list "NET_ADMIN" "NET_BIND_SERVICE" "NET_RAW")) | nindent 10 }}
          resources:
            {{- toYaml $bgp.birdResources | nindent 12 }}
          volumeMounts:
            - {name: run, mountPath: /run/bulrush/bgp}
            # BIRD parses input from the network. A mount at this path keeps the API token out of its container.
            - {name: no-token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      volumes:
        {{- include "bulrush.tlsVolume" (list . "node-certs") | nindent 8 }}
        {{- include "bulrush.tokenVolume" (dict "token" "bulrush-typha") | nindent 8 }}
        # The configuration outlives the pod, so that the next pod routes even while Typha is down.
        - name: run
          hostPath: {path: /run/bulrush/bgp, type: DirectoryOrCreate}
        - name: no-token
          emptyDir: {}
{{- end }}
