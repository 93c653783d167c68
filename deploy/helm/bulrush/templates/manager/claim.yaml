{{- if eq (include "bulrush.manager.storage" .) "volume" }}
{{- $storage := .Values.manager.storage }}
{{- /* A claim can neither change its class nor shrink, so empty values keep what it has. */}}
{{- $live := (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "bulrush-manager").spec | default dict }}
{{- if and $storage.className $live.storageClassName (ne $storage.className $live.storageClassName) }}
  {{- fail (printf "manager.storage.className cannot change from %s; delete the PersistentVolumeClaim bulrush-manager first: see docs/how-to/storage.md#change-the-storage" $live.storageClassName) }}
{{- end -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-manager") | nindent 2 }}
  annotations:
    # The record outlasts the release, and an uninstall does not wait for a storage driver or an unreachable node.
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with $storage.className | default $live.storageClassName }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests:
      storage: {{ $storage.size | default (dig "resources" "requests" "storage" "10Gi" $live) | quote }}
{{- end }}
