apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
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
    - {name: http, port: 8500, protocol: TCP}
    {{- if .Values.secrets.certificate }}
    - {name: https, port: 8501, protocol: TCP}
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
  selector:
    {{ include "bruit.label" . }}
  ports:
    - {name: dns-tcp, port: 53, targetPort: dns-tcp, protocol: TCP}
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
