{{- /* Runs beside Felix on the nodes that are not migrated yet, or that were rolled back. */ -}}
{{- if .Values.migration.enabled }}
{{- $agent := .Values.agent }}
{{- $healthPort := 9096 }}
{{- $shadowEnv := list
  (dict "name" "FELIX_SHADOWMODE" "value" "true")
  (dict "name" "FELIX_HEALTHPORT" "value" (toString $healthPort))
  (dict "name" "FELIX_PROMETHEUSMETRICSENABLED" "value" "false") }}
{{- $notMigrated := dict "key" "bulrush.io/agent" "operator" "NotIn" "values" (list "enabled") }}
{{- $terms := list }}
{{- range ((($agent.affinity).nodeAffinity).requiredDuringSchedulingIgnoredDuringExecution).nodeSelectorTerms | default (list dict) }}
  {{- $terms = append $terms (merge (dict "matchExpressions" (append (.matchExpressions | default list) $notMigrated)) .) }}
{{- end -}}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-shadow") | nindent 2 }}
spec:
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      k8s-app: bulrush-shadow
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: {{ $agent.maxUnavailable }}
  template:
    metadata:
      labels:
        {{- include "bulrush.podLabels" (list . "bulrush-shadow") | nindent 8 }}
    spec:
      serviceAccountName: bulrush-agent
      terminationGracePeriodSeconds: 15
      {{- include "bulrush.agent.podOn" (list . $agent.nodeSelector) | nindent 6 }}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              {{- toYaml $terms | nindent 14 }}
      initContainers:
        # After a rollback, removes the agent's CNI gate, and its rules once Felix is ready. Otherwise it changes nothing.
        - name: hand-over
          command: [bulrush-agent, hand-over]
          {{- include "bulrush.agent.container" . | nindent 10 }}
          env:
            - {name: FELIX_STATEDIR, value: /var/lib/bulrush}
            - {name: FELIX_CNICONFDIR, value: /host/etc/cni/net.d}
          volumeMounts:
            - {name: state, mountPath: /var/lib/bulrush}
            - {name: cni-conf, mountPath: /host/etc/cni/net.d}
      containers:
        - name: bulrush-agent
          {{- include "bulrush.agent.container" . | nindent 10 }}
          env:
            {{- $env := include "bulrush.mergeEnv" (list (include "bulrush.agent.env" .) $agent.extraEnv) }}
            {{- include "bulrush.mergeEnv" (list $env $shadowEnv) | nindent 12 }}
          {{- include "bulrush.probes" $healthPort | nindent 10 }}
          volumeMounts:
            - {name: tls, mountPath: /etc/bulrush/tls, readOnly: true}
            - {name: token, mountPath: /etc/bulrush/token, readOnly: true}
            - {name: flows, mountPath: /var/lib/bulrush/flows}
            - {name: admin-socket, mountPath: /var/run/calico}
            # For "bulrushctl preflight --host".
            - {name: cni-conf, mountPath: /host/etc/cni/net.d, readOnly: true}
      volumes:
        {{- include "bulrush.agent.credentials" . | nindent 8 }}
        - name: state
          hostPath: {path: /var/lib/bulrush, type: DirectoryOrCreate}
        - name: flows
          hostPath: {path: /var/lib/bulrush/flows, type: DirectoryOrCreate}
        - name: cni-conf
          hostPath: {path: {{ .Values.cni.confDir | quote }}, type: DirectoryOrCreate}
        - name: admin-socket
          emptyDir: {}
{{- end }}
