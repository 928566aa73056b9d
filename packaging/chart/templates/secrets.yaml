{{- /*
Hooks are no part of a release. So no upgrade, rollback or uninstall touches a secret, and the operator may edit it.
*/}}
{{- if and .Values.secrets.create (not (lookup "v1" "Secret" .Release.Namespace (include "bruit.keySecret" .))) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "bruit.keySecret" . }}
  labels:
    {{ include "bruit.label" . }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
stringData:
  key.json: {{ dict "encrypt_key" (randBytes 32) | toJson | quote }}
{{- end }}
{{- if and .Values.secrets.create (not (lookup "v1" "Secret" .Release.Namespace (include "bruit.tokenSecret" .))) }}
{{- $read := randAlphaNum 40 }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "bruit.tokenSecret" . }}
  labels:
    {{ include "bruit.label" . }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
stringData:
  tokens: {{ printf "read %s\nwrite %s\n" $read (randAlphaNum 40) | quote }}
  {{ .Values.prometheus.tokenKey }}: {{ $read | quote }}
{{- end }}
