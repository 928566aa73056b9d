{{/*
YAML guesses the type of a value from its looks: `off` is false, and `2024` a number. These templates give each setting
the type that the agent wants, and refuse here what would otherwise keep every pod from starting.
*/}}

{{/* Takes a setting's name and a single value, and gives that value as text. */}}
{{- define "bruit.settingText" }}
{{- $value := last . }}
{{- if or (kindIs "map" $value) (kindIs "slice" $value) }}
{{- fail (printf "settings.%s is %s: write one value" (first .) (toJson $value)) }}
{{- end }}
{{- if and (kindIs "float64" $value) (ne $value (floor $value)) }}
{{- fail (printf "settings.%s is a fraction: put it in quotes, because YAML makes 1.1 of 1.10" (first .)) }}
{{- end }}
{{- if kindIs "string" $value }}{{ $value }}{{ else }}{{ toJson $value }}{{ end }}
{{- end }}

{{/* The same for a tag or metadata. Any text is valid there, so nobody would notice what YAML has made of it. */}}
{{- define "bruit.tagText" }}
{{- if not (kindIs "string" (last .)) }}
{{- fail (printf "settings.%s is %s, which is no text: put it in quotes, or use --set-string, because YAML makes 1 of 1.0 and false of no" (first .) (toJson (last .))) }}
{{- end }}
{{- last . }}
{{- end }}

{{/* Converts the map .in in place. .prefix precedes its keys in .types, which has setting-types.yaml. */}}
{{- define "bruit.convertSettings" }}
{{- range $key, $value := .in }}
  {{- $name := print $.prefix (lower $key) }}
  {{- $kind := "" }}
  {{- range $each, $names := $.types.kinds }}{{ if has $name $names }}{{ $kind = $each }}{{ end }}{{ end }}
  {{- if or (not $kind) (contains "." $key) }}
    {{- fail (printf "settings.%s is no key of the agent: see docs/reference/options.md, and write a.b as a: {b: ...}" $name) }}
  {{- else if kindIs "invalid" $value }}
  {{- else if eq $kind "definitions" }}
    {{- if not (or (kindIs "map" $value) (kindIs "slice" $value)) }}
      {{- fail (printf "settings.%s is %s: write a definition, such as {name: web}" $name (toJson $value)) }}
    {{- end }}
    {{- include "bruit.convertDefinitions" $value }}
  {{- else if eq $kind "list" }}
    {{- if not (kindIs "slice" $value) }}{{ fail (printf "settings.%s is no list: write [one, two]" $name) }}{{ end }}
    {{- $items := list }}
    {{- range $value }}
      {{- if not (kindIs "invalid" .) }}{{ $items = append $items (include "bruit.settingText" (list $name .)) }}{{ end }}
    {{- end }}
    {{- $_ := set $.in $key $items }}
  {{- else if not (has $kind (list "group" "map")) }}
    {{- include "bruit.convertSetting" (dict "in" $.in "key" $key "name" $name "kind" $kind "types" $.types) }}
  {{- else if not (kindIs "map" $value) }}
    {{- fail (printf "settings.%s is %s: write {name: value}" $name (toJson $value)) }}
  {{- else if eq $kind "group" }}
    {{- include "bruit.convertSettings" (dict "in" $value "prefix" (print $name ".") "types" $.types) }}
  {{- else }}
    {{- range $item, $given := $value }}
      {{- $itemName := print $name "." $item }}
      {{- if kindIs "invalid" $given }}
      {{- else if eq $name "dns_config.service_ttl" }}
        {{- include "bruit.convertSetting" (dict "in" $value "key" $item "name" $itemName "kind" "duration" "types" $.types) }}
      {{- else }}
        {{- $text := include "bruit.tagText" (list $itemName $given) }}
        {{- if and (eq $itemName "tags.weight") (or (not (regexMatch "^[0-9]+$" $text)) (gt (float64 $text) 65535.0)) }}
          {{- fail (printf "settings.tags.weight is %q: write a whole number from 0 to 65535, in quotes" $text) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Makes texts of the names and arguments of services and checks, in place, and checks their tags and metadata. The agent checks the rest. */}}
{{- define "bruit.convertDefinitions" }}
{{- range $key, $value := . }}
  {{- $field := toString $key | lower }}
  {{- if and (kindIs "float64" $value) (has $field (list "id" "name")) }}
    {{- $_ := set $ $key (include "bruit.settingText" (list $key $value)) }}
  {{- else if and (kindIs "slice" $value) (has $field (list "tags" "args")) }}
    {{- $items := list }}
    {{- range $value }}{{ $items = append $items (include (ternary "bruit.tagText" "bruit.settingText" (eq $field "tags")) (list $key .)) }}{{ end }}
    {{- $_ := set $ $key $items }}
  {{- else if and (kindIs "map" $value) (eq $field "meta") }}
    {{- range $item, $given := $value }}
      {{- if not (kindIs "invalid" $given) }}{{ $_ := set $value $item (include "bruit.tagText" (list (print $key "." $item) $given)) }}{{ end }}
    {{- end }}
  {{- else if or (kindIs "map" $value) (kindIs "slice" $value) }}
    {{- include "bruit.convertDefinitions" $value }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Converts the single value at .key of .in, which has this .name and .kind. */}}
{{- define "bruit.convertSetting" }}
{{- $text := include "bruit.settingText" (list .name (get .in .key)) }}
{{- $refusal := printf "settings.%s is %q: write " .name $text }}
{{- $number := `[-+]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][-+]?[0-9]+)?` }}
{{- $words := get .types.words .name }}
{{- $result := $text }}
{{- $amount := 0.0 }}
{{- if eq .kind "switch" }}
  {{- if not (has $text (list "true" "false")) }}{{ fail (print $refusal "true or false") }}{{ end }}
  {{- $result = eq $text "true" }}
{{- else if eq .kind "number" }}
  {{- if not (regexMatch (print "^" $number "$") $text) }}{{ fail (print $refusal "a whole number") }}{{ end }}
  {{- $amount = float64 $text }}
  {{- $result = int64 $amount }}
{{- else if eq $text "" }}
{{- else if eq .kind "duration" }}
  {{- if not (regexMatch `^[-+]?(0|(([0-9]+\.?[0-9]*|\.[0-9]+)([nuµμm]?s|m|h))+)$` $text) }}
    {{- fail (print $refusal "a duration with its unit, such as 30s, 5m or 24h") }}
  {{- end }}
  {{- $start := now }}
  {{- $amount = ((dateModify $text $start).Sub $start).Seconds }}
  {{- if and (lt $amount 0.0) (not (has .name .types.signed)) }}{{ fail (print $refusal "it without the minus") }}{{ end }}
{{- else if eq .kind "size" }}
  {{- $result = trim $text }}
  {{- $digits := regexFind (print "^" $number) $result }}
  {{- $amount = mulf (float64 $digits) (get .types.units (trimPrefix $digits $result | lower) | default 0) }}
  {{- if not $amount }}{{ fail (print $refusal "a number of bytes, or a size such as 256Mi or 500kB") }}{{ end }}
{{- else if eq .name "datacenter" }}
  {{- if not (regexMatch `^[\w-]{1,63}$` $text) }}{{ fail (print $refusal "at most 63 letters, digits, - and _") }}{{ end }}
{{- else if $words }}
  {{- $result = get (dict "true" "on" "false" "off") $text | default (lower $text) }}
  {{- if not (has $result $words) }}{{ fail (print $refusal "one of " (join ", " $words)) }}{{ end }}
{{- end }}
{{- with get .types.ranges .name }}
  {{- if and $amount (or (lt $amount (float64 (first .))) (gt $amount (float64 (last .)))) }}
    {{- fail (print $refusal (toJson (first .)) " to " (toJson (last .)) (get (dict "size" " bytes" "duration" " seconds") $.kind)) }}
  {{- end }}
{{- end }}
{{- $_ := set .in .key $result }}
{{- end }}
