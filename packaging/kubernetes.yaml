# bruit as a DaemonSet, rendered from packaging/chart by packaging/render-manifests. docs/operating/kubernetes.md explains it.
# Push the image of the Containerfile to your registry, name it in both `image` lines, and then:
#
#   kubectl create secret generic bruit --from-literal=key.json="{\"encrypt_key\": \"$(bruit keygen)\"}"
#   kubectl create secret generic bruit-tokens \
#       --from-literal=tokens="$(printf 'read %s\nwrite %s' "$(bruit keygen)" "$(bruit keygen)")"
#   kubectl apply -f packaging/kubernetes.yaml
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: "bruit"
  labels:
    app.kubernetes.io/instance: bruit
    app.kubernetes.io/name: bruit
    app.kubernetes.io/version: 0.8.0
data:
  settings.json: |
    {
      "reconnect_timeout": "6h",
      "retry_interval": "10s",
      "service_grace": "2m"
    }
---
apiVersion: v1
kind: Service
metadata:
  name: "bruit"
  labels:
    app.kubernetes.io/instance: bruit
    app.kubernetes.io/name: bruit
    app.kubernetes.io/version: 0.8.0
spec:
  # The name resolves to the addresses of all pods, which are the seeds.
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: "bruit"
  ports:
    - {name: gossip-tcp, port: 7946, protocol: TCP}
    - {name: gossip-udp, port: 7946, protocol: UDP}
---
# Consul's API, /metrics and the page.
apiVersion: v1
kind: Service
metadata:
  name: bruit-http
  labels:
    app.kubernetes.io/instance: bruit
    app.kubernetes.io/name: bruit
    app.kubernetes.io/version: 0.8.0
spec:
  # A service belongs to the agent that registered it, so a pod must always reach the same one.
  internalTrafficPolicy: Local
  selector:
    app.kubernetes.io/name: "bruit"
  ports:
    - {name: http, port: 8500, protocol: TCP}
---
# The same for clients that register nothing. They get answers also while the agent of their node is away.
apiVersion: v1
kind: Service
metadata:
  name: bruit-any
  labels:
    app.kubernetes.io/instance: bruit
    app.kubernetes.io/name: bruit
    app.kubernetes.io/version: 0.8.0
spec:
  selector:
    app.kubernetes.io/name: "bruit"
  ports:
    - {name: http, port: 8500, protocol: TCP}
---
# Forward the domain `consul` of the cluster's DNS to this address.
apiVersion: v1
kind: Service
metadata:
  name: bruit-dns
  labels:
    app.kubernetes.io/instance: bruit
    app.kubernetes.io/name: bruit
    app.kubernetes.io/version: 0.8.0
spec:
  selector:
    app.kubernetes.io/name: "bruit"
  ports:
    - {name: dns-tcp, port: 53, targetPort: dns-tcp, protocol: TCP}
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: "bruit"
  labels:
    app.kubernetes.io/instance: bruit
    app.kubernetes.io/name: bruit
    app.kubernetes.io/version: 0.8.0
spec:
  # A ready pod has the replicated state. Clients get this time to find it before the next pod stops.
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: "bruit"
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: bruit
        app.kubernetes.io/name: bruit
      annotations:
        checksum/settings: a11e6866b6d0a501f31a6b4bcaf59d7ff3bf7dcc0dd0d8404ddb445360288923
        kubectl.kubernetes.io/default-container: bruit
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # After preStop, the flush takes up to -stop-timeout (30 s), and a leave 11 s more.
      terminationGracePeriodSeconds: 50
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      tolerations:
        - operator: Exists
      initContainers:
        - name: prepare
          image: "localhost/bruit:0.8.0"
          imagePullPolicy: IfNotPresent
          command:
            - sh
            - -ec
            - |
              # The first pods wait until Kubernetes has published their addresses. Otherwise the cluster's DNS would
              # say that there are no seeds, and cache that for 30 s.
              [ -e /data/state.db ] || sleep 3
              # The kubelet creates a hostPath for root, and ignores fsGroup. The last pod may have had another user.
              chown -Rh 65532:65532 /data
              chmod 700 /data
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 10m
              memory: 32Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: false
            runAsUser: 0
            capabilities: {drop: [ALL], add: [CHOWN, DAC_OVERRIDE, FOWNER]}
          env:
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          volumeMounts:
            - {name: data, mountPath: /data, subPathExpr: $(POD_NAMESPACE)/bruit}
      containers:
        - name: bruit
          image: "localhost/bruit:0.8.0"
          imagePullPolicy: IfNotPresent
          args:
            - agent
            # The next pod has this name and this disk, so the stop signal announces a restart, and the services stay.
            - -node=$(NODE_NAME)
            - -skip-leave-on-interrupt
            - -tag=node=$(NODE_NAME)
            - -advertise=[$(POD_IP)]:7946
            - -retry-join=bruit
            - -config-dir=/etc/bruit-settings
            - -config-dir=/etc/bruit
            - -require-encryption
            - -auto-reload-config
            - -data-dir=/data
            - -http-addr=0.0.0.0:8500
            - -http-token-file=/etc/bruit-tokens/tokens
            - -dns-addr=0.0.0.0:8600
          env:
            - {name: TMPDIR, value: /data}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            # Pods often have global IPv6 addresses. This opens only DNS, because gossip and HTTP have their secrets.
            - {name: BRUIT_OPEN_TO, value: "2000::/3"}
          ports:
            - {name: gossip-tcp, containerPort: 7946, protocol: TCP}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
            - {name: http, containerPort: 8500, protocol: TCP}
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
            limits:
              memory: 512Mi
            requests:
              cpu: 10m
              memory: 32Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: settings, mountPath: /etc/bruit-settings, readOnly: true}
            - {name: config, mountPath: /etc/bruit, readOnly: true}
            - {name: tokens, mountPath: /etc/bruit-tokens, readOnly: true}
            - {name: data, mountPath: /data, subPathExpr: $(POD_NAMESPACE)/bruit}
      volumes:
        - name: settings
          configMap: {name: "bruit"}
        - name: config
          secret: {secretName: "bruit"}
        - name: tokens
          secret: {secretName: "bruit-tokens"}
        - name: data
          hostPath:
            path: "/var/lib/bruit-pods"
            type: DirectoryOrCreate
