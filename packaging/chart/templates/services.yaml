{{- define "bruit.httpPorts" }}
    - {name: http, port: 8500, protocol: TCP}
    {{- if .Values.secrets.certificate }}
    - {name: https, port: 8501, protocol: TCP}
    {{- end }}
{{- end }}

{{- define "bruit.preferOwnNode" }}
  {{- if and (eq .Values.kind "DaemonSet") (semverCompare ">=1.34.0-0" .Capabilities.KubeVersion.Version) }}
  # Kubernetes takes most of a minute to notice a dead node, and sends questions there meanwhile.
  trafficDistribution: PreferSameNode
  {{- end }}
{{- end -}}

apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name | quote }}
  labels:
    {{ include "bruit.label" . }}
spec:
  # The name resolves to the addresses of all pods, which are the seeds.
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{ include "bruit.label" . }}
  ports:
    - {name: gossip-tcp, port: 7946, protocol: TCP}
    - {name: gossip-udp, port: 7946, protocol: UDP}
---
# Consul's API, /metrics and the page.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-http
  labels:
    {{ include "bruit.label" . }}
spec:
  {{- if eq .Values.kind "DaemonSet" }}
  # A service belongs to the agent that registered it, so a pod must always reach the same one.
  internalTrafficPolicy: Local
  {{- else }}
  # A service belongs to the agent that registered it: register at one agent, such as {{ .Release.Name }}-0.{{ .Release.Name }}:8500.
  {{- end }}
  selector:
    {{ include "bruit.label" . }}
  ports:
    {{- include "bruit.httpPorts" . }}
{{- if eq .Values.kind "DaemonSet" }}
---
# The same for clients that register nothing. They get answers also while the agent of their node is away.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-any
  labels:
    {{ include "bruit.label" . }}
spec:
  {{- include "bruit.preferOwnNode" . }}
  selector:
    {{ include "bruit.label" . }}
  ports:
    {{- include "bruit.httpPorts" . }}
{{- end }}
---
# Forward the domain `consul` of the cluster's DNS to this address.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-dns
  labels:
    {{ include "bruit.label" . }}
spec:
  {{- include "bruit.preferOwnNode" . }}
  selector:
    {{ include "bruit.label" . }}
  ports:
    - {name: dns-tcp, port: 53, targetPort: dns-tcp, protocol: TCP}
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
