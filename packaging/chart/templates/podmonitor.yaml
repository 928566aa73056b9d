{{- if .Values.prometheus.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name | quote }}
  labels:
    {{ include "bruit.label" . }}
    {{- with .Values.prometheus.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{ include "bruit.label" . }}
  podMetricsEndpoints:
    - port: http
      interval: {{ .Values.prometheus.interval | quote }}
      authorization:
        credentials:
          name: {{ include "bruit.tokenSecret" . | quote }}
          key: {{ .Values.prometheus.tokenKey | quote }}
{{- end }}
