{{- if .Values.prometheus.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "bruit.fullname" . | quote }}
  {{- include "bruit.metadata" (dict "top" . "labels" .Values.prometheus.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{ include "bruit.selector" . }}
  podMetricsEndpoints:
    - port: http
      interval: {{ .Values.prometheus.interval | quote }}
      authorization:
        credentials:
          name: {{ include "bruit.tokenSecret" . | quote }}
          key: {{ .Values.prometheus.tokenKey | quote }}
{{- end }}
