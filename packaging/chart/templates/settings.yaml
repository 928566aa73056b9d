{{- range list "advertise" "auto_reload_config" "data_dir" "dns_addr" "encrypt_key" "http_addr" "http_token_file" "node_name" "require_encryption" }}
{{- if hasKey $.Values.settings . }}
{{- fail (printf "settings.%s would have no effect, because the chart sets it with a flag or a secret: remove it" .) }}
{{- end }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name | quote }}
  labels:
    {{ include "bruit.label" . }}
data:
  settings.json: |
    {{- toPrettyJson .Values.settings | nindent 4 }}
