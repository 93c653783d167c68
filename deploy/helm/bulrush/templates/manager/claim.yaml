{{- /* Only for a claim that the release already owns: see bulrush.manager.claimOwner. Otherwise, the initialize hook creates it. */ -}}
{{- $owner := include "bulrush.manager.claimOwner" . }}
{{- if and (include "bulrush.manager.enabled" .) (ne $owner "hook") }}
{{- $storage := .Values.manager.storage }}
{{- /* A claim can neither change its class nor shrink, so empty values keep what it has. */}}
{{- $live := (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "bulrush-manager").spec }}
{{- if and $storage.className $live.storageClassName (ne $storage.className $live.storageClassName) }}
  {{- fail (printf "manager.storage.className cannot change from %s; delete the PersistentVolumeClaim bulrush-manager first: see %s" $live.storageClassName (include "bulrush.docsLink" (list . "how-to/storage.md#change-the-storage"))) }}
{{- end -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "bulrush.metadata" (list . "bulrush-manager") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- if and (eq $owner "release") $live.storageClassName }}
  storageClassName: {{ quote $live.storageClassName }}
  {{- end }}
  resources:
    requests:
      storage: {{ $storage.size | default $live.resources.requests.storage | quote }}
{{- end }}
