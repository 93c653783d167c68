apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}-isolate
spec:
  podSelector:
    matchLabels:
      app: {{ .Values.app }}
