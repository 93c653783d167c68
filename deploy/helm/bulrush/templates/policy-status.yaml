{{- define "bulrush.policyStatus.rules" -}}
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list, watch]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [bulrush-status]
  verbs: [get, update]
{{- end }}
{{- define "bulrush.policyStatus.clusterRules" -}}
- apiGroups: [crd.projectcalico.org, projectcalico.org]
  resources: [networkpolicies, globalnetworkpolicies]
  verbs: [list, watch]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [list, watch]
- apiGroups: [policy.networking.k8s.io]
  resources: [clusternetworkpolicies, adminnetworkpolicies, baselineadminnetworkpolicies]
  verbs: [list, watch]
- apiGroups: [policy.networking.k8s.io]
  resources: [clusternetworkpolicies/status, adminnetworkpolicies/status, baselineadminnetworkpolicies/status]
  verbs: [patch]
- apiGroups: [""]
  resources: [events]
  verbs: [list, create, update]
{{ include "bulrush.viewer.rules" . }}
{{- end }}
{{- if include "bulrush.policyStatus.enabled" . -}}
{{ include "bulrush.rbac" (dict "root" . "name" "bulrush-status"
  "Role" (include "bulrush.policyStatus.rules" .) "ClusterRole" (include "bulrush.policyStatus.clusterRules" .)) }}
---
# The chart creates the Lease, so that the writer may change no other and an uninstall removes it.
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-status") | nindent 2 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-status") | nindent 2 }}
spec:
  replicas: 1
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      k8s-app: bulrush-status
  template:
    metadata:
      labels:
        {{- include "bulrush.podLabels" (list . "bulrush-status") | nindent 8 }}
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
    spec:
      serviceAccountName: bulrush-status
      terminationGracePeriodSeconds: 10
      {{- include "bulrush.helperPod" (list . list) | nindent 6 }}
      containers:
        - name: bulrush-status
          image: {{ include "bulrush.image" (list . "bulrush-typha") }}
          command: [bulrushctl]
          args:
            - write-status
            - --bulrush-namespace={{ .Release.Namespace }}
            {{- if .Values.admissionPolicies.enabled }}
            - --annotate
            {{- end }}
          {{- include "bulrush.containerDefaults" (list . list) | nindent 10 }}
          env:
            {{- include "bulrush.datastoreEnv" . | nindent 12 }}
            {{- include "bulrush.clientTlsEnv" . | nindent 12 }}
            - {name: BULRUSH_ADMIN_TOKEN_FILE, value: /etc/bulrush/token/token}
          resources:
            {{- toYaml .Values.policyStatus.resources | nindent 12 }}
          volumeMounts:
            - {name: tls, mountPath: /etc/bulrush/tls, readOnly: true}
            - {name: token, mountPath: /etc/bulrush/token, readOnly: true}
      volumes:
        {{- include "bulrush.tlsVolume" (list . "node-certs") | nindent 8 }}
        {{- include "bulrush.tokenVolume" "bulrush-admin" | nindent 8 }}
{{- end }}
