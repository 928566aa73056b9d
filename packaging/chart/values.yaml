# docs/operating/kubernetes.md explains the chart.

# All objects are named after NAME. That is RELEASE if the chart is installed by itself, and RELEASE-bruit, or
# RELEASE-ALIAS, if it is a dependency. Choose it before the installation: the data and the secrets belong to the name.
# With this, NAME is RELEASE-nameOverride.
nameOverride: ""
# This is the whole NAME.
fullnameOverride: ""

# DaemonSet: one agent on each node. StatefulSet: `replicas` agents, each with a volume.
kind: DaemonSet
replicas: 3

image:
  repository: localhost/bruit
  # Default: the chart's appVersion. Quote a number, or use --set-string: YAML reads 1.10 as 1.1, and 010 as 8.
  tag: ""
  # sha256:..., which takes the place of the tag.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of secrets

secrets:
  # Make the two secrets if they do not exist. Set false for tools that render without the cluster, such as Argo CD:
  # they would make new ones each time.
  create: true
  # The secret with key.json. Default: NAME.
  key: ""
  # The secret with the file `tokens`. Default: NAME-tokens.
  tokens: ""
  # A secret of the type kubernetes.io/tls. With it, the agents also serve HTTPS on port 8501.
  certificate: ""

# TLS between the agents, with a key for each.
tls:
  # "" is off. A new cluster starts with require. A running one moves through accept, send and require, one at a time.
  mode: ""
  # A member's certificate has the DNS name MEMBER.DOMAIN. Give each cluster of one CA its own.
  domain: bruit.internal
  # Set one of the next four.
  # A group of `bruit invite -group`. The secret GROUP-invitation has its line under the key `invitation`.
  group: ""
  # A secret with ca.pem, and with MEMBER.pem and MEMBER-key.pem for each member.
  secret: ""
  # DaemonSet: a folder on each node with ca.pem, NODE.pem and NODE-key.pem, which the agent's user can read.
  hostPath: ""
  # The issuer that cert-manager's CSI driver asks for the certificate of each pod.
  issuer:
    name: ""
    kind: Issuer
    group: cert-manager.io
  # A ConfigMap with ca.pem, instead of the CAs that come with the certificate.
  authorities: ""

storage:
  # DaemonSet: a folder on each node. The agent's data is in NAMESPACE/NAME below it. With "", the agent has an
  # emptyDir, and each pod loses the services that clients have registered. Namespaces that forbid a hostPath need that.
  hostPath: /var/lib/bruit-pods
  # StatefulSet: the claim of each agent.
  size: 1Gi
  className: ""

# The label of the pod that has its tag `zone`, such as topology.kubernetes.io/region. Kubernetes 1.35 copies that label
# and topology.kubernetes.io/zone from the node. A pod that lacks the label at its start has no zone.
zoneLabel: ""

# Keys of docs/reference/options.md. A change rolls the pods.
# Quote a text that looks like a number or a switch, as in tags: {version: "1.0", canary: "no"}. Without quotes, YAML
# makes 1 of 1.0, 8 of 010, and false of no or off, so the chart refuses such a tag.
settings:
  # The services of an agent keep their state for this long while its pod is replaced.
  service_grace: 2m
  # Addresses change with each pod, so look the seeds up often.
  retry_interval: 10s
  # A pod never leaves, so that of a removed node is listed as failed for this long.
  reconnect_timeout: 6h

# No CPU limit: the others suspect a throttled member.
resources:
  requests: {cpu: 10m, memory: 32Mi}
  limits: {memory: 512Mi}

# Default: a DaemonSet tolerates every taint, because a pod reaches only the agent of its node. A StatefulSet none.
tolerations: null
nodeSelector: {}
affinity: {}
priorityClassName: ""

# For all objects and pods. The two secrets get them only when the chart makes them.
commonLabels: {}
commonAnnotations: {}
podLabels: {}
podAnnotations: {}

# Lists as in a pod, for the agent's container.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

serviceAccount:
  create: false
  # Default: NAME with `create`, and otherwise the namespace's default account.
  name: ""
  annotations: {}
  # The agent does not use the API of Kubernetes, but your handlers may.
  automount: false

# Where the platform chooses the user, as OpenShift does, set the three IDs to "", which removes a field. null does too,
# but Helm 4.2 ignores a null in the values.yaml of a parent chart. A DaemonSet then also needs storage.hostPath: "",
# because root prepares that folder for a known user.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
# For each container.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# Who may connect to the agents. Each list is the `from` of a NetworkPolicy, but an empty list admits nobody.
networkPolicy:
  enabled: false
  # Members besides these agents, such as programs with the library.
  gossipFrom: []
  # HTTP and HTTPS: the pods of this namespace. Add the namespace of Prometheus.
  httpFrom:
    - podSelector: {}
  # DNS: also CoreDNS.
  dnsFrom:
    - podSelector: {}
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}

prometheus:
  # A PodMonitor for the Prometheus operator.
  podMonitor: false
  labels: {}
  interval: 30s
  # The key of the secret with the tokens that holds a read token alone.
  tokenKey: read

# Do not set this. Its absence tells the chart that --reuse-values has hidden the defaults of this file.
valuesVersion: 2
