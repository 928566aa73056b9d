{{- if (.Values.serviceAccount).create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "bruit.serviceAccount" . | quote }}
  {{- include "bruit.metadata" (dict "top" . "annotations" .Values.serviceAccount.annotations) | nindent 2 }}
{{- end }}
