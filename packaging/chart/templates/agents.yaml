{{- range $value := list "commonLabels" "podLabels" }}
{{- range pick (get $.Values $value | default dict) "app.kubernetes.io/name" "helm.sh/chart" | keys }}
{{- fail (printf "%s must not have %s: the chart finds its agents by that label" $value .) }}
{{- end }}
{{- end }}
{{- $name := include "bruit.fullname" . }}
{{- $podSecurity := include "bruit.value" (list . "podSecurityContext") | fromYaml }}
{{- $security := include "bruit.value" (list . "securityContext") | fromYaml }}
{{- $isDaemonSet := eq .Values.kind "DaemonSet" }}
{{- $hasHostPath := and $isDaemonSet .Values.storage.hostPath }}
{{- $hasLastingDisk := or $hasHostPath (not $isDaemonSet) }}
{{- $groupSuffix := and .Values.tls.mode .Values.tls.group (print "." .Values.tls.group) | default "" }}
{{- $dataMount := "{name: data, mountPath: /data}" }}
{{- if $hasHostPath }}
{{- /* The pod finds out its namespace, because the plain manifest may be applied to several. */}}
{{- $dataMount = printf "{name: data, mountPath: /data, subPathExpr: $(POD_NAMESPACE)/%s}" $name }}
{{- end }}
{{- if not $isDaemonSet }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name | quote }}
  {{- include "bruit.metadata" (dict "top" .) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{ include "bruit.selector" . }}
---
{{- end }}
apiVersion: apps/v1
kind: {{ .Values.kind }}
metadata:
  name: {{ $name | quote }}
  {{- include "bruit.metadata" (dict "top" .) | nindent 2 }}
spec:
  {{- if not $isDaemonSet }}
  serviceName: {{ $name | quote }}
  replicas: {{ int .Values.replicas }}
  # No agent is the first: each joins whichever others run.
  podManagementPolicy: Parallel
  {{- end }}
  # A ready pod has the replicated state. Clients get this time to find it before the next pod stops.
  minReadySeconds: 10
  selector:
    matchLabels:
      {{ include "bruit.selector" . }}
  template:
    metadata:
      {{- /* Most settings need a restart, which the checksum causes. */}}
      {{- $annotations := dict "checksum/settings" (toJson .Values.settings | sha256sum) "kubectl.kubernetes.io/default-container" "bruit" }}
      {{- $annotations = mergeOverwrite $annotations (.Values.podAnnotations | default dict) }}
      {{- include "bruit.metadata" (dict "top" . "isPod" true "labels" .Values.podLabels "annotations" $annotations) | nindent 6 }}
    spec:
      {{- with include "bruit.serviceAccount" . }}
      serviceAccountName: {{ . | quote }}
      {{- end }}
      automountServiceAccountToken: {{ (.Values.serviceAccount).automount | default false }}
      enableServiceLinks: false
      # After preStop, the flush takes up to -stop-timeout (30 s), and a leave 11 s more.
      terminationGracePeriodSeconds: 50
      securityContext:
        {{- toYaml $podSecurity | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . | quote }}
        {{- end }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .Values.tolerations }}
      tolerations:
        {{- toYaml .Values.tolerations | nindent 8 }}
      {{- else if and $isDaemonSet (not (kindIs "slice" .Values.tolerations)) }}
      tolerations:
        - operator: Exists
      {{- end }}
      {{- if not $isDaemonSet }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{ include "bruit.selector" . }}
      {{- end }}
      initContainers:
        - name: prepare
          image: {{ include "bruit.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - sh
            - -ec
            - |
              # The first pods wait until Kubernetes has published their addresses. Otherwise the cluster's DNS would
              # say that there are no seeds, and cache that for 30 s.
              [ -e /data/state.db ] || sleep 3
              {{- if $hasHostPath }}
              # The kubelet creates a hostPath for root, and ignores fsGroup. The last pod may have had another user.
              {{- $user := dig "runAsUser" (dig "runAsUser" 65532 $podSecurity) $security }}
              {{- $group := dig "runAsGroup" (dig "runAsGroup" 65532 $podSecurity) $security }}
              chown -Rh {{ int64 $user }}:{{ int64 $group }} /data
              chmod 700 /data
              {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- if $hasHostPath }}
            {{- with omit $security "runAsNonRoot" "runAsUser" "capabilities" }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
            runAsNonRoot: false
            runAsUser: 0
            capabilities: {drop: [ALL], add: [CHOWN, DAC_OVERRIDE, FOWNER]}
            {{- else }}
            {{- toYaml $security | nindent 12 }}
            {{- end }}
          {{- if $hasHostPath }}
          env:
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          {{- end }}
          volumeMounts:
            - {{ $dataMount }}
        {{- if and .Values.tls.mode .Values.tls.secret }}
        {{- include "bruit.tlsSidecar" . | trim | nindent 8 }}
        {{- else if $groupSuffix }}
        {{- include "bruit.tlsAccept" . | trim | nindent 8 }}
        {{- end }}
      containers:
        - name: bruit
          image: {{ include "bruit.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - agent
            {{- if $hasLastingDisk }}
            # The next pod has this name and this disk, so the stop signal announces a restart, and the services stay.
            - -node=$({{ ternary "NODE_NAME" "POD_NAME" $isDaemonSet }}){{ $groupSuffix }}
            - -skip-leave-on-interrupt
            {{- else }}
            # The disk ends with the pod, so the member does too.
            - -node=$(POD_NAME){{ $groupSuffix }}
            - -leave-on-terminate
            {{- end }}
            - -tag=node=$(NODE_NAME)
            {{- if .Values.zoneLabel }}
            - -tag=zone=$(POD_ZONE)
            {{- end }}
            - -advertise=[$(POD_IP)]:7946
            - -retry-join={{ $name }}
            - -config-dir=/etc/bruit-settings
            - -config-dir=/etc/bruit
            - -require-encryption
            - -auto-reload-config
            - -data-dir=/data
            - -http-addr=0.0.0.0:8500
            - -http-token-file=/etc/bruit-tokens/tokens
            - -dns-addr=0.0.0.0:8600
            {{- if .Values.secrets.certificate }}
            - -https-addr=0.0.0.0:8501
            - -https-cert-file=/etc/bruit-certificate/tls.crt
            - -https-key-file=/etc/bruit-certificate/tls.key
            {{- end }}
            {{- if .Values.tls.mode }}
            {{- include "bruit.tlsArguments" . | trim | nindent 12 }}
            {{- end }}
          env:
            {{- /* "bruit restore -" would otherwise keep its input in memory, within the agent's limit. */}}
            {{- if not (contains "\"name\":\"TMPDIR\"" (toJson .Values.extraEnv)) }}
            - {name: TMPDIR, value: /data}
            {{- end }}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- if $hasHostPath }}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            {{- end }}
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            {{- $hasOpenRPC := and .Values.settings.rpc_addr (not (or .Values.settings.rpc_auth .Values.settings.token_file)) }}
            {{- if not (or (hasKey .Values.settings "open_to") $hasOpenRPC) }}
            # Pods often have global IPv6 addresses. This opens only DNS, because gossip and HTTP have their secrets.
            - {name: BRUIT_OPEN_TO, value: "2000::/3"}
            {{- end }}
            {{- with .Values.zoneLabel }}
            - {name: POD_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ . }}']"}}}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: gossip-tcp, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
            - {name: http, containerPort: 8500, protocol: TCP}
            {{- if .Values.secrets.certificate }}
            - {name: https, containerPort: 8501, protocol: TCP}
            {{- end }}
            - {name: dns-tcp, containerPort: 8600, protocol: TCP}
            - {name: dns-udp, containerPort: 8600, protocol: UDP}
          # The nodes need a moment until they send no more questions to a pod that ends.
          lifecycle:
            preStop:
              exec: {command: [sleep, "5"]}
          # These paths need no token. The loop that runs the failure detector also answers them.
          startupProbe:
            httpGet: {path: /, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 60
          readinessProbe:
            httpGet: {path: /v1/bruit/ready, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          livenessProbe:
            httpGet: {path: /, port: http}
            periodSeconds: 20
            timeoutSeconds: 10
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml $security | nindent 12 }}
          volumeMounts:
            - {name: settings, mountPath: /etc/bruit-settings, readOnly: true}
            - {name: config, mountPath: /etc/bruit, readOnly: true}
            - {name: tokens, mountPath: /etc/bruit-tokens, readOnly: true}
            {{- if .Values.secrets.certificate }}
            - {name: certificate, mountPath: /etc/bruit-certificate, readOnly: true}
            {{- end }}
            {{- if .Values.tls.mode }}
            {{- include "bruit.tlsMounts" . | trim | nindent 12 }}
            {{- end }}
            - {{ $dataMount }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: settings
          configMap: {name: {{ $name | quote }}}
        - name: config
          secret: {secretName: {{ include "bruit.keySecret" . | quote }}}
        - name: tokens
          secret: {secretName: {{ include "bruit.tokenSecret" . | quote }}}
        {{- with .Values.secrets.certificate }}
        - name: certificate
          secret: {secretName: {{ . | quote }}}
        {{- end }}
        {{- if .Values.tls.mode }}
        {{- include "bruit.tlsVolumes" . | trim | nindent 8 }}
        {{- end }}
        {{- if $hasHostPath }}
        - name: data
          hostPath:
            path: {{ .Values.storage.hostPath | quote }}
            type: DirectoryOrCreate
        {{- else if $isDaemonSet }}
        - name: data
          emptyDir: {}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- if not $isDaemonSet }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size | quote }}}
  {{- end }}
