{{/* The labels and annotations of an object or a pod. Takes `top`, the chart's context, and any further `labels` and `annotations`. */}}
{{- define "bruit.metadata" }}
{{- $top := .top }}
{{- $labels := set (include "bruit.selector" $top | fromYaml) "app.kubernetes.io/instance" $top.Release.Name }}
{{- /* A new version of the chart alone must not replace the pods. */}}
{{- if not .isPod }}
{{- $_ := set $labels "helm.sh/chart" (printf "%s-%s" $top.Chart.Name $top.Chart.Version | replace "+" "_") }}
{{- $_ = set $labels "app.kubernetes.io/version" $top.Chart.AppVersion }}
{{- $_ = set $labels "app.kubernetes.io/managed-by" $top.Release.Service }}
{{- end -}}
labels:
  {{- mergeOverwrite $labels ($top.Values.commonLabels | default dict) (.labels | default dict) | toYaml | nindent 2 }}
{{- with mergeOverwrite dict ($top.Values.commonAnnotations | default dict) (.annotations | default dict) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
