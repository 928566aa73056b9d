"""The chart and its manifests under two kubelets, as kubernetes.md describes them."""
from client import HEALTHY, KEY_COUNT, Question, allow_failures, asking, by_dns, by_http, expect_keys, put_keys
from kubelets import Cluster
from lab import BRIDGE, Lab, say
from manual import inline_code, only_block, section_blocks
from rig.waiting import now

PAGE = "operating/kubernetes.md"
CLONE = "/share/new"
NEW_CERTIFICATE = """
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} -keyout tls.key -out tls.crt
kubectl create secret tls https --cert=tls.crt --key=tls.key --dry-run=client -o yaml | kubectl apply -f -
"""
# The API server must accept each value in its place. It does not know the kind PodMonitor.
ALL_VALUES = """
values="--set tolerations[0].key=a,tolerations[0].operator=Exists,nodeSelector.b=c,priorityClassName=d
    --set podAnnotations.e=f,image.pullSecrets={g},storage.className=h,storage.size=2Gi,resources.limits.memory=1Gi"
for kind in DaemonSet StatefulSet; do
    helm template other packaging/chart --set kind=$kind $values |
        kubectl create --dry-run=server --validate=strict -f - -o yaml >objects
    for line in 'key: a' 'b: c' 'priorityClassName: d' 'e: f' 'name: g' 'memory: 1Gi'; do grep "$line$" objects; done
done
grep 'storageClassName: h' objects
grep 'storage: 2Gi' objects
for tls in tls.secret=i tls.hostPath=/i tls.issuer.name=i,tls.authorities=j; do
    helm template other packaging/chart --set tls.mode=require,$tls |
        kubectl create --dry-run=server --validate=strict -f - -o yaml | grep -e -tls-key-file
done
helm template other packaging/chart --set prometheus.podMonitor=true | grep 'kind: PodMonitor'
"""
PROMETHEUS = """
mkdir -p /etc/prometheus
kubectl get secret bruit-tokens -o jsonpath={{.data.read}} | base64 -d >/etc/prometheus/bruit-token
cat >/etc/prometheus/prometheus.yml <<END
global: {{scrape_interval: 2s}}
scrape_configs:
{job}
END
systemd-run -u prometheus /programs/prometheus --config.file=/etc/prometheus/prometheus.yml --storage.tsdb.path=/tmp/db
"""


class Installation:
    """The release `bruit` in a namespace of its own."""

    def __init__(self, cluster: Cluster, namespace: str, kind: str) -> None:
        self.cluster, self.console, self.namespace, self.kind = cluster, cluster.console, namespace, kind
        self.token = ""
        self.services: dict[str, str] = {}  # the node of each
        self.console.run(f"kubectl get namespace {namespace} || kubectl create namespace {namespace}")

    def run(self, script: str) -> str:
        """The manual's commands name no namespace."""
        return self.console.run(f"export HELM_NAMESPACE={self.namespace}\n"
                                f'kubectl() {{ command kubectl -n {self.namespace} "$@"; }}\n' + script, CLONE)

    def follow(self, heading: str) -> None:
        self.run(only_block(PAGE, heading))

    def wait_for(self, script: str) -> None:
        self.run(f"until {{ {script}; }} >/dev/null 2>&1; do sleep 2; done")

    def pods(self) -> dict[str, str]:
        """The node of each pod."""
        lines = self.run("kubectl get pods --no-headers -o custom-columns=:metadata.name,:spec.nodeName")
        return dict(line.split() for line in lines.splitlines())

    def seconds_to_sync(self, pod: str) -> int:
        start, sync = self.run(f"kubectl logs {pod} | grep -e 'agent starting' -e 'Synced:' | cut -d [ -f 1 |\n"
                               "    date -f - +%s").split()[:2]
        return int(sync) - int(start)

    def shell_in(self, pod: str) -> str:
        return f"kubectl -n {self.namespace} exec {pod} -- sh"

    def address_of(self, service: str) -> str:
        return self.run(f"kubectl get service {service} -o jsonpath={{.spec.clusterIP}}")

    def secrets(self) -> str:
        return self.run("kubectl get secret bruit bruit-tokens -o 'jsonpath={.items[*].data}'")

    def read_token(self) -> None:
        """Takes the newest read token."""
        self.token = self.run("kubectl get secret bruit-tokens -o jsonpath={.data.tokens} | base64 -d").split()[-3]

    def fill(self) -> None:
        self.run(f"kubectl exec service/bruit -- bruit wait -members={len(self.pods())} -timeout=2m")
        put_keys(self.console, self.shell_in("service/bruit"))
        self.register()
        self.read_token()

    def register(self) -> None:
        """Registers a service at each agent."""
        for number, (pod, node) in enumerate(self.pods().items()):
            self.services[f"web-{number}"] = node
            self.run(f"kubectl exec {pod} -- bruit service register -name=web-{number} {HEALTHY}")

    def question(self, service: str, path: str = "kv/stored/1") -> Question:
        return by_http(self.address_of(service), path, lambda: self.token)

    def questions(self, without_node: str = "") -> list[Question]:
        """To the services that lead to any agent."""
        names = [name for name, node in self.services.items() if node != without_node]
        dns, http = self.address_of("bruit-dns"), "bruit-any" if self.kind == "daemonset" else "bruit-http"
        return [*(by_dns(dns, 53, name) for name in names), self.question(http),
                self.question(http, f"health/service/{names[-1]}?passing")]

    def expect_keys(self) -> None:
        for pod in self.pods():
            expect_keys(self.console, self.shell_in(pod))
        say(f"{self.kind} in {self.namespace}: all {KEY_COUNT} keys are in each pod")

    def finish_rollout(self) -> None:
        self.run(f"kubectl rollout status {self.kind}/bruit")

    def expect_stopped_rollout(self, log_words: str) -> None:
        """Waits until a new pod logs the words, and then for longer than it takes to go on from a ready one."""
        self.wait_for(f"kubectl logs -l app.kubernetes.io/name=bruit --tail=-1 | grep -F '{log_words}'")
        self.run(f"if kubectl rollout status {self.kind}/bruit --timeout=45s; then exit 1; fi\n"
                 f"test $(kubectl get {self.kind} bruit -o jsonpath={{.status.updatedNumberScheduled}}) = 1")


def try_manifests_without_chart(cluster: Cluster) -> None:
    old = Installation(cluster, "old", "daemonset")
    # The head of each manifest has the commands for its secrets.
    old.run('bruit() { openssl rand -base64 32; }\n'
            'eval "$(sed -n \'/kubectl apply/q; s/^#   //p\' ../old/packaging/kubernetes.yaml)"\n'
            "sed 's,/bruit:[0-9.]*,/bruit:old,' ../old/packaging/kubernetes.yaml | kubectl apply -f -")
    old.finish_rollout()
    old.fill()
    secrets = old.secrets()
    with asking("Kubernetes, from the manifests of the last release", old.console,
                allow_failures(old.question("bruit-http"))):
        old.run("kubectl apply --validate=strict -f packaging/kubernetes.yaml")
        old.finish_rollout()
        old.run(only_block("reference/chart.md", "From the manifests to Helm"))
    assert old.secrets() == secrets, "the chart has not taken the existing secrets"
    old.expect_keys()
    old.register()
    # Pods with a disk find the members that they remember.
    with asking("Kubernetes, a new value for the chart, without DNS", old.console, old.questions()):
        cluster.stop_dns()
        old.run("helm upgrade bruit packaging/chart --set settings.service_grace=3m")
        old.finish_rollout()
    old.expect_keys()


def try_install(cluster: Cluster) -> Installation:
    daemons, started = Installation(cluster, "default", "daemonset"), now()
    daemons.run(f"kubectl taint node {cluster.nodes[1].name} dedicated=x:NoSchedule")
    daemons.follow("Install")
    daemons.run(f"kubectl exec service/bruit -- bruit wait -members=2 -timeout=2m\n"
                f"kubectl taint node {cluster.nodes[1].name} dedicated-")
    slowest = max(daemons.seconds_to_sync(pod) for pod in daemons.pods())
    assert slowest < 25, f"a first pod has waited {slowest} s, as if the DNS had cached that there are no seeds"
    say(f"the chart is installed after {now() - started:.0f} s, also on a tainted node; agents sync within {slowest} s")
    daemons.fill()
    cluster.stop_dns()
    corefile, job = section_blocks(PAGE, "Use it")
    address = daemons.run(inline_code(PAGE, "kubectl get service") + " | awk 'NR == 2 {print $3}'")
    cluster.start_dns(corefile.replace("CLUSTER-IP", address))
    daemons.console.wait_for(f"dig +short @{BRIDGE} web-0.service.consul | grep -x {BRIDGE}", 60)
    daemons.run(PROMETHEUS.format(job=job))
    daemons.wait_for("""curl -s 'localhost:9090/api/v1/query?query=sum(up)' | grep -F '"2"]'""")
    daemons.run("systemctl stop prometheus" + ALL_VALUES)
    say("CoreDNS forwards, Prometheus finds both pods, and the values reach their places")
    return daemons


def try_changes(daemons: Installation) -> None:
    secrets, console, questions = daemons.secrets(), daemons.console, daemons.questions()
    local = daemons.question("bruit-http")
    with asking("Kubernetes, rollout of the DaemonSet", console, questions + allow_failures(local)):
        # The grace must also outlast the rollout with a wrong key, which a slow machine could stretch beyond it.
        daemons.run("helm upgrade bruit packaging/chart --set settings.service_grace=10m")
        daemons.follow("Upgrade")
    assert daemons.secrets() == secrets, "an upgrade has changed the secrets"
    update = only_block(PAGE, "Change a secret")
    with asking("Kubernetes, change of the tokens", console, [*questions, local]):
        add, remove = section_blocks(PAGE, "Tokens")
        old_token = daemons.token
        variables = daemons.run(update + add + 'echo "reader=$reader writer=$writer"').splitlines()[-1]
        daemons.read_token()
        daemons.run(variables + "\n" + remove)
        for pod in daemons.pods():
            address = daemons.run(f"kubectl get pod {pod} -o jsonpath={{.status.podIP}}")
            daemons.wait_for(f"curl -sS {address}:8500/v1/agent/self?token={old_token} | grep 'Permission denied'")
    with asking("Kubernetes, change of the key", console, [*questions, local]):
        daemons.run(update + only_block(PAGE, "The gossip key"))
    with asking("Kubernetes, rollout with a wrong key", console, questions + allow_failures(local)):
        right = daemons.run("kubectl get secret bruit -o jsonpath={.data}")
        daemons.run(r'''kubectl patch secret bruit -p "stringData: {key.json: '{\"encrypt_key\": \"$(
                            openssl rand -base64 32)\"}'}"''')
        daemons.wait_for("test $(kubectl logs -l app.kubernetes.io/name=bruit | grep -c 'none of the present') = 2")
        daemons.run("kubectl rollout restart daemonset/bruit")
        daemons.expect_stopped_rollout("Not ready")
        daemons.run(f"""kubectl patch secret bruit -p '{{"data": {right}}}'""")
        daemons.finish_rollout()
    daemons.expect_keys()


def try_stateful_set(cluster: Cluster) -> Installation:
    stateful = Installation(cluster, "stateful", "statefulset")
    cluster.add_volumes([cluster.nodes[0], *cluster.nodes])
    stateful.run("kubectl label namespace stateful pod-security.kubernetes.io/enforce=restricted\n"
                 "helm template bruit packaging/chart --set storage.hostPath= |\n"
                 "    kubectl create --dry-run=server --warnings-as-errors -f -")
    stateful.run(NEW_CERTIFICATE.format(name="first") +
                 "helm install bruit packaging/chart --wait --set kind=StatefulSet --set secrets.certificate=https")
    stateful.fill()
    with asking("Kubernetes, rollout of the StatefulSet, and a new certificate", stateful.console,
                stateful.questions()):
        stateful.run("kubectl rollout restart statefulset/bruit")
        stateful.finish_rollout()
        stateful.run(NEW_CERTIFICATE.format(name="second"))
        stateful.wait_for(f"openssl s_client -connect {stateful.address_of('bruit-http')}:8501 | grep 'CN *= *second'")
    return stateful


def try_crash(cluster: Cluster, daemons: Installation, stateful: Installation) -> None:
    """The services of the lost node's agents are rightly critical, so they must only return."""
    lost, installations = cluster.nodes[1], (daemons, stateful)
    # The services of the StatefulSet lead to the dead pod too, until Kubernetes gives up on its node.
    questions = daemons.questions(without_node=lost.name) + allow_failures(*stateful.questions(without_node=lost.name))
    with asking("Kubernetes, a crashed node", cluster.console, questions):
        lost.crash()
        cluster.console.run(f"kubectl wait --for=condition=Ready=Unknown node {lost.name} --timeout=5m")
        lost.boot()
        cluster.start_node(lost)
        for each in installations:
            for name in each.services:
                each.wait_for(f"dig +short @{each.address_of('bruit-dns')} {name}.service.consul | grep -x {BRIDGE}")
    for each in installations:
        each.finish_rollout()
        each.expect_keys()


def run(lab: Lab) -> None:
    cluster = Cluster(lab)
    daemons = try_install(cluster)
    try_changes(daemons)
    stateful = try_stateful_set(cluster)
    try_crash(cluster, daemons, stateful)
    try_manifests_without_chart(cluster)
