{{- range list "advertise" "auto_reload_config" "data_dir" "dns_addr" "encrypt_key" "http_addr" "http_token_file" "node_name" "require_encryption" }}
{{- if hasKey $.Values.settings . }}
{{- fail (printf "settings.%s would have no effect, because the chart sets it with a flag or a secret: remove it" .) }}
{{- end }}
{{- end }}
{{- range list "leave_on_terminate" "skip_leave_on_interrupt" }}
{{- if hasKey $.Values.settings . }}
{{- fail (printf "settings.%s must be removed: the chart lets a pod leave only if its disk ends with it, so that a rollout keeps the services and leaves no failed members behind" .) }}
{{- end }}
{{- end }}
{{- if hasKey .Values.settings "keyring_file" }}
{{- fail "settings.keyring_file must be removed: the gossip keys come from the secret, and an agent with both does not start" }}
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
