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
{{- end }}

{{- $name := include "bruit.fullname" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name | quote }}
  {{- include "bruit.metadata" (dict "top" .) | nindent 2 }}
spec:
  # The name resolves to the addresses of all pods, which are the seeds.
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{ include "bruit.selector" . }}
  ports:
    - {name: gossip-tcp, port: 7946, protocol: TCP}
    - {name: gossip-udp, port: 7946, protocol: UDP}
---
# Consul's API, /metrics and the page.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-http
  {{- include "bruit.metadata" (dict "top" .) | nindent 2 }}
spec:
  {{- if eq .Values.kind "DaemonSet" }}
  # A service belongs to the agent that registered it, so a pod must always reach the same one.
  internalTrafficPolicy: Local
  {{- else }}
  # A service belongs to the agent that registered it: register at one agent, such as {{ $name }}-0.{{ $name }}:8500.
  {{- end }}
  selector:
    {{ include "bruit.selector" . }}
  ports:
    {{- include "bruit.httpPorts" . }}
{{- if eq .Values.kind "DaemonSet" }}
---
# The same for clients that register nothing. They get answers also while the agent of their node is away.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-any
  {{- include "bruit.metadata" (dict "top" .) | nindent 2 }}
spec:
  {{- include "bruit.preferOwnNode" . }}
  selector:
    {{ include "bruit.selector" . }}
  ports:
    {{- include "bruit.httpPorts" . }}
{{- end }}
---
# Forward the domain `consul` of the cluster's DNS to this address.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-dns
  {{- include "bruit.metadata" (dict "top" .) | nindent 2 }}
spec:
  {{- include "bruit.preferOwnNode" . }}
  selector:
    {{ include "bruit.selector" . }}
  ports:
    - {name: dns-tcp, port: 53, targetPort: dns-tcp, protocol: TCP}
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
