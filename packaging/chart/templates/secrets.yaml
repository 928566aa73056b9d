{{- /*
Hooks are no part of a release. So no upgrade, rollback or uninstall touches a secret, and the operator may edit it.
*/}}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade" }}
{{- $names := compact (list (include "bruit.keySecret" .) (include "bruit.tokenSecret" .) .Values.secrets.certificate .Values.tls.secret) }}
{{- if ne (len $names) (len (uniq $names)) }}
{{- fail (printf "secrets.key, secrets.tokens, secrets.certificate and tls.secret must name different secrets, not %v" $names) }}
{{- else if eq .Values.prometheus.tokenKey "tokens" }}
{{- fail "prometheus.tokenKey must not be `tokens`: that is the file of the agents" }}
{{- end }}
{{- if and .Values.secrets.create (not (lookup "v1" "Secret" .Release.Namespace (include "bruit.keySecret" .))) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "bruit.keySecret" . | quote }}
  {{- include "bruit.metadata" (dict "top" . "annotations" $hook) | nindent 2 }}
stringData:
  key.json: {{ dict "encrypt_key" (randBytes 32) | toJson | quote }}
{{- end }}
{{- if and .Values.secrets.create (not (lookup "v1" "Secret" .Release.Namespace (include "bruit.tokenSecret" .))) }}
{{- $read := randAlphaNum 40 }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "bruit.tokenSecret" . | quote }}
  {{- include "bruit.metadata" (dict "top" . "annotations" $hook) | nindent 2 }}
stringData:
  tokens: {{ printf "read %s\nwrite %s\n" $read (randAlphaNum 40) | quote }}
  {{ .Values.prometheus.tokenKey | quote }}: {{ $read | quote }}
{{- end }}
