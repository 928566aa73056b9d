{{/* The name that the values ask for. Installed by itself, the chart has always used that of the release. */}}
{{- define "bruit.wantedName" }}
{{- $part := .Values.nameOverride | default (ternary "" .Chart.Name .Chart.IsRoot) | lower | replace "_" "-" }}
{{- $name := printf "%s-%s" .Release.Name $part }}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride }}
{{- else if and .Chart.IsRoot (contains $part .Release.Name) }}
{{- .Release.Name }}
{{- else if gt (len $name) 52 }}
{{- /* A StatefulSet with a longer name gets no pods. Without the hash, the rest could be the application's name. */}}
{{- trunc 43 $name | trimSuffix "-" }}-{{ sha256sum $name | trunc 8 }}
{{- else }}
{{- $name }}
{{- end }}
{{- end }}

{{/* The name of the agents that this release runs now. The label tells aliases apart; without it, a workload counts as ours. */}}
{{- define "bruit.installedName" }}
{{- $name := "" }}
{{- range (lookup "apps/v1" .Values.kind .Release.Namespace "").items }}
{{- $release := dig "annotations" "meta.helm.sh/release-name" "" .metadata }}
{{- $chart := dig "labels" "helm.sh/chart" $.Chart.Name .metadata }}
{{- $isOfChart := regexMatch (printf "^%s(-[0-9]+[.]|$)" $.Chart.Name) $chart }}
{{- if and (eq $release $.Release.Name) $isOfChart (eq (first .spec.template.spec.containers).name "bruit") }}
{{- $name = .metadata.name }}
{{- end }}
{{- end }}
{{- $name }}
{{- end }}

{{/*
The name of the workload, and the start of all other names. An upgrade never changes it, because agents with a new name
would get empty disks and a new gossip key. The context keeps the result, so Helm asks the cluster once.
*/}}
{{- define "bruit.fullname" }}
{{- if not (hasKey . "bruitName") }}
{{- $wanted := include "bruit.wantedName" . }}
{{- $name := $wanted }}
{{- if .Release.IsUpgrade }}
{{- if not (lookup "apps/v1" .Values.kind .Release.Namespace $wanted) }}
{{- $name = include "bruit.installedName" . | default $wanted }}
{{- end }}
{{- end }}
{{- if and (ne $name $wanted) (or .Values.nameOverride .Values.fullnameOverride) }}
{{- fail (printf "the agents are installed as %s, and would start without their keys as %s: set fullnameOverride=%s, or back up, uninstall, install and restore" $name $wanted $name) }}
{{- end }}
{{- $_ := set . "bruitName" $name }}
{{- end }}
{{- .bruitName }}
{{- end }}

{{/*
The selector of a workload cannot change, so this stays the one label that installed workloads have. It has the full name:
with the usual "bruit", the services of a release of that name would also select the pods of each dependency.
*/}}
{{- define "bruit.selector" -}}
app.kubernetes.io/name: {{ include "bruit.fullname" . | quote }}
{{- end }}

{{- define "bruit.keySecret" -}}
{{ .Values.secrets.key | default (include "bruit.fullname" .) }}
{{- end }}

{{- define "bruit.tokenSecret" -}}
{{ .Values.secrets.tokens | default (printf "%s-tokens" (include "bruit.fullname" .)) }}
{{- end }}

{{- define "bruit.serviceAccount" }}
{{- with .Values.serviceAccount }}{{ .name | default (ternary "" (include "bruit.fullname" $) (not .create)) }}{{ end }}
{{- end }}

{{- define "bruit.image" }}
{{- with .Values.image }}
{{- .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
{{- end }}
{{- end }}
