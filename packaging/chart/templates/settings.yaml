apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name | quote }}
  labels:
    {{ include "bruit.label" . }}
data:
  settings.json: |
    {{- toPrettyJson .Values.settings | nindent 4 }}
