{{/*
`helm upgrade --reuse-values` puts the values of the installed chart in the place of values.yaml. Those of 0.4 have no
valuesVersion and no security contexts, so without this copy of the defaults the pods would lose their restrictions.
*/}}
{{- define "bruit.laterDefaults" }}
podSecurityContext:
  {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
networkPolicy:
  httpFrom: [{podSelector: {}}]
  dnsFrom: [{podSelector: {}}, {namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}}]
{{- end }}

{{/* Takes the chart's context and one of the keys above. Gives that value as YAML, without its fields that are null or "". */}}
{{- define "bruit.value" }}
{{- $values := (first .).Values }}
{{- $result := ternary dict (get (include "bruit.laterDefaults" . | fromYaml) (last .)) (hasKey $values "valuesVersion") }}
{{- range $key, $value := get $values (last .) | default dict }}
{{- $_ := set $result $key $value }}
{{- if has (toJson $value) (list `null` `""`) }}{{ $_ = unset $result $key }}{{ end }}
{{- end }}
{{- toYaml $result }}
{{- end }}
