{{- /* TLS between the agents. The definitions are parts of the pod in agents.yaml. */}}

{{- /* The CSI driver knows the name of a pod, but not that of its node. Such certificates all have one name. */}}
{{- define "bruit.tlsHost" }}
{{- if and .Values.tls.issuer.name (eq .Values.kind "DaemonSet") .Values.storage.hostPath }}member{{ end }}
{{- end }}

{{- define "bruit.tlsArguments" }}
{{- $tls := .Values.tls }}
{{- $member := ternary "$(NODE_NAME)" "$(POD_NAME)" (eq .Values.kind "DaemonSet") }}
- -config-dir=/etc/bruit-tls-settings
{{- if $tls.authorities }}
- -tls-ca-file=/etc/bruit-tls-authorities/ca.pem
{{- else }}
- -tls-ca-file=/etc/bruit-tls/{{ ternary "ca.pem" "ca.crt" (empty $tls.issuer.name) }}
{{- end }}
{{- if $tls.issuer.name }}
- -tls-cert-file=/etc/bruit-tls/tls.crt
- -tls-key-file=/etc/bruit-tls/tls.key
{{- else if $tls.group }}
- -tls-cert-file=/etc/bruit-tls/member.pem
- -tls-key-file=/etc/bruit-tls/member-key.pem
- -tls-notes-file=/etc/bruit-tls/revocations.pem
{{- else }}
- -tls-cert-file=/etc/bruit-tls/{{ $member }}.pem
- -tls-key-file=/etc/bruit-tls/{{ $member }}-key.pem
{{- end }}
{{- end }}

{{- define "bruit.tlsMounts" }}
- {name: tls-settings, mountPath: /etc/bruit-tls-settings, readOnly: true}
- {name: tls, mountPath: /etc/bruit-tls, readOnly: true}
{{- if .Values.tls.authorities }}
- {name: tls-authorities, mountPath: /etc/bruit-tls-authorities, readOnly: true}
{{- end }}
{{- end }}

{{- define "bruit.tlsVolumes" }}
{{- $tls := .Values.tls }}
- name: tls-settings
  configMap: {name: {{ include "bruit.fullname" . }}-tls}
{{- with $tls.authorities }}
- name: tls-authorities
  configMap: {name: {{ . | quote }}}
{{- end }}
{{- if or $tls.secret $tls.group }}
- name: tls-secret
  secret: {secretName: {{ $tls.secret | default (print $tls.group "-invitation") | quote }}}
- name: tls
  emptyDir: {medium: Memory}
{{- else if $tls.hostPath }}
- name: tls
  hostPath: {path: {{ $tls.hostPath | quote }}, type: Directory}
{{- else }}
- name: tls
  csi:
    driver: csi.cert-manager.io
    readOnly: true
    volumeAttributes:
      csi.cert-manager.io/issuer-name: {{ $tls.issuer.name | quote }}
      csi.cert-manager.io/issuer-kind: {{ $tls.issuer.kind | quote }}
      csi.cert-manager.io/issuer-group: {{ $tls.issuer.group | quote }}
      csi.cert-manager.io/dns-names: {{ include "bruit.tlsHost" . | default "${POD_NAME}" }}.{{ $tls.domain }}
      csi.cert-manager.io/key-usages: digital signature,server auth,client auth
      {{- with (include "bruit.value" (list . "podSecurityContext") | fromYaml).fsGroup }}
      csi.cert-manager.io/fs-group: {{ int64 . | quote }}
      {{- end }}
{{- end }}
{{- end }}

{{- define "bruit.tlsAccept" }}
{{- $field := ternary "spec.nodeName" "metadata.name" (and (eq .Values.kind "DaemonSet") (not (empty .Values.storage.hostPath))) }}
# Each pod makes its own key. Only this container sees the invitation.
- name: accept
  image: {{ include "bruit.image" . | quote }}
  imagePullPolicy: {{ .Values.image.pullPolicy }}
  args: [accept, "-node=$(MEMBER).{{ .Values.tls.group }}", -config-dir=/own, /group/invitation]
  env:
    - {name: MEMBER, valueFrom: {fieldRef: {fieldPath: {{ $field }}}}}
  resources:
    {{- toYaml .Values.resources | nindent 4 }}
  securityContext:
    {{- include "bruit.value" (list . "securityContext") | nindent 4 }}
  volumeMounts:
    - {name: tls-secret, mountPath: /group, readOnly: true}
    - {name: tls, mountPath: /own}
{{- end }}

{{- define "bruit.tlsSidecar" }}
{{- $field := ternary "spec.nodeName" "metadata.name" (eq .Values.kind "DaemonSet") }}
# The agent must not see the keys of other members. A subPath would hide them too, but never gets renewed files.
- name: own-files
  image: {{ include "bruit.image" . | quote }}
  imagePullPolicy: {{ .Values.image.pullPolicy }}
  restartPolicy: Always
  command:
    - sh
    - -c
    - |
      trap 'exit 0' INT TERM
      while :; do
        for file in {{ if not .Values.tls.authorities }}ca.pem {{ end }}"$MEMBER.pem" "$MEMBER-key.pem"; do
          cmp -s "/all/$file" "/own/$file" || { cp "/all/$file" /own/.new && mv -f /own/.new "/own/$file"; }
        done
        sleep 5 & wait
      done
  env:
    - {name: MEMBER, valueFrom: {fieldRef: {fieldPath: {{ $field }}}}}
  startupProbe:
    exec: {command: [sh, -c, 'test -e "/own/$MEMBER-key.pem"']}
    periodSeconds: 1
    failureThreshold: 300
  resources:
    requests: {cpu: 1m, memory: 4Mi}
    limits: {memory: 32Mi}
  securityContext:
    {{- include "bruit.value" (list . "securityContext") | nindent 4 }}
  volumeMounts:
    - {name: tls-secret, mountPath: /all, readOnly: true}
    - {name: tls, mountPath: /own}
{{- end }}

{{- if .Values.tls.mode }}
{{- $tls := .Values.tls }}
{{- $isDaemonSet := eq .Values.kind "DaemonSet" }}
{{- if ne 1 (len (compact (list $tls.group $tls.secret $tls.hostPath $tls.issuer.name))) }}
{{- fail "tls.mode needs certificates: set one of tls.group, tls.secret, tls.hostPath and tls.issuer.name" }}
{{- else if and $tls.hostPath (not $isDaemonSet) }}
{{- fail "tls.hostPath has the files of a node, and a pod of a StatefulSet may move: use tls.secret or tls.issuer.name" }}
{{- else if and $isDaemonSet (not .Values.storage.hostPath) (not $tls.issuer.name) (not $tls.group) }}
{{- fail "without storage.hostPath each member has a new random name: only tls.group or tls.issuer.name gives it a certificate" }}
{{- else if and $tls.secret (semverCompare "<1.29.0-0" .Capabilities.KubeVersion.Version) }}
{{- fail "tls.secret needs the sidecar containers of Kubernetes 1.29: use tls.hostPath or tls.issuer.name" }}
{{- end }}
# No checksum covers this, so a step reloads the agents and replaces no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "bruit.fullname" . }}-tls
  {{- include "bruit.metadata" (dict "top" .) | nindent 2 }}
data:
  {{- $name := printf "%s.%s" (include "bruit.tlsHost" . | default "{name}") $tls.domain }}
  tls.json: {{ dict "tls_mode" $tls.mode "tls_name" $name | toJson | quote }}
{{- end }}
