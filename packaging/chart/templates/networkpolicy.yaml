{{- $policy := include "bruit.value" (list . "networkPolicy") | fromYaml }}
{{- if $policy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "bruit.fullname" . | quote }}
  {{- include "bruit.metadata" (dict "top" .) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{ include "bruit.selector" . }}
  # Egress stays open, because health checks go wherever a service runs.
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: 7946, protocol: TCP}
        - {port: 7946, protocol: UDP}
      from:
        - podSelector:
            matchLabels:
              {{ include "bruit.selector" . }}
        {{- with $policy.gossipFrom }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- /* Kubernetes reads an empty `from` as everybody, so an empty list must give no rule. */}}
    {{- with $policy.httpFrom }}
    - ports:
        - {port: 8500, protocol: TCP}
        {{- if $.Values.secrets.certificate }}
        - {port: 8501, protocol: TCP}
        {{- end }}
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- with $policy.dnsFrom }}
    - ports:
        - {port: 8600, protocol: TCP}
        - {port: 8600, protocol: UDP}
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
