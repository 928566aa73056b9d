{{/*
Takes the chart's context and the key of a map. Gives that map as YAML, without its fields that are null or "".

`helm upgrade --reuse-values` puts the values of the installed chart in the place of values.yaml. Values without a
valuesVersion have no security contexts either, so the pods would lose their restrictions.
*/}}
{{- define "bruit.value" }}
{{- $values := (first .).Values }}
{{- if not (hasKey $values "valuesVersion") }}
{{- fail "--reuse-values has hidden this chart's defaults, and the pods would lose their security contexts: upgrade with --reset-then-reuse-values" }}
{{- end }}
{{- $result := dict }}
{{- range $key, $value := get $values (last .) | default dict }}
{{- if not (has (toJson $value) (list `null` `""`)) }}{{ $_ := set $result $key $value }}{{ end }}
{{- end }}
{{- toYaml $result }}
{{- end }}
