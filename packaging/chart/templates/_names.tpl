{{/* The selector of a workload cannot change, so this stays the one label of release 0.3's manifests. */}}
{{- define "bruit.label" -}}
app.kubernetes.io/name: {{ .Release.Name | quote }}
{{- end }}

{{- define "bruit.keySecret" -}}
{{ .Values.secrets.key | default .Release.Name }}
{{- end }}

{{- define "bruit.tokenSecret" -}}
{{ .Values.secrets.tokens | default (printf "%s-tokens" .Release.Name) }}
{{- end }}

{{- define "bruit.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}
