"""The chart and its manifests under two kubelets, as kubernetes.md describes them."""
from client import HEALTHY, KEY_COUNT, Question, asking, by_dns, by_http, expect_keys, put_keys
from kubelets import Cluster
from lab import BRIDGE, Lab, say
from manual import section_blocks
from rig.waiting import now

PAGE = "operating/kubernetes.md"
CLONE = "/share/new"
NEW_CERTIFICATE = """
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} -keyout tls.key -out tls.crt
kubectl create secret tls https --cert=tls.crt --key=tls.key --dry-run=client -o yaml | kubectl apply -f -
"""


class Installation:
    """The release `bruit` in a namespace of its own."""

    def __init__(self, cluster: Cluster, namespace: str, kind: str) -> None:
        self.cluster, self.console, self.namespace, self.kind = cluster, cluster.console, namespace, kind
        self.token = ""
        self.services: dict[str, str] = {}  # the node of each
        self.console.run(f"kubectl create namespace {namespace}")

    def run(self, script: str) -> str:
        """The manual's commands name no namespace."""
        return self.console.run(f"export HELM_NAMESPACE={self.namespace}\n"
                                f'kubectl() {{ command kubectl -n {self.namespace} "$@"; }}\n' + script, CLONE)

    def follow(self, heading: str) -> None:
        self.run(section_blocks(PAGE, heading)[0])

    def wait_for(self, script: str) -> None:
        self.run(f"until {{ {script}; }} >/dev/null 2>&1; do sleep 2; done")

    def pods(self) -> dict[str, str]:
        """The node of each pod."""
        lines = self.run("kubectl get pods --no-headers -o custom-columns=:metadata.name,:spec.nodeName")
        return dict(line.split() for line in lines.splitlines())

    def shell_in(self, pod: str) -> str:
        return f"kubectl -n {self.namespace} exec {pod} -- sh"

    def address_of(self, service: str) -> str:
        return self.run(f"kubectl get service {service} -o jsonpath={{.spec.clusterIP}}")

    def secrets(self) -> str:
        return self.run("kubectl get secret bruit bruit-tokens -o 'jsonpath={.items[*].data}'")

    def read_token(self) -> None:
        self.token = self.run("kubectl get secret bruit-tokens -o jsonpath={.data.tokens} | base64 -d").split()[1]

    def fill(self) -> None:
        """Stores the keys, and registers a service at each agent."""
        pods = self.pods()
        self.run(f"kubectl exec service/bruit -- bruit wait -members={len(pods)} -timeout=2m")
        put_keys(self.console, self.shell_in("service/bruit"))
        for number, (pod, node) in enumerate(pods.items()):
            self.services[f"web-{number}"] = node
            self.run(f"kubectl exec {pod} -- bruit service register -name=web-{number} {HEALTHY}")
        self.read_token()

    def key_question(self) -> Question:
        return by_http(self.address_of("bruit-http"), "kv/stored/1", lambda: self.token)

    def questions(self, without_node: str = "") -> list[Question]:
        services = [name for name, node in self.services.items() if node != without_node]
        dns, http = self.address_of("bruit-dns"), self.address_of("bruit-http")
        return [*(by_dns(dns, 53, name) for name in services), self.key_question(),
                by_http(http, f"health/service/{services[-1]}?passing", lambda: self.token)]

    def expect_keys(self) -> None:
        for pod in self.pods():
            expect_keys(self.console, self.shell_in(pod))
        say(f"{self.namespace}: all {KEY_COUNT} keys are in each pod")

    def finish_rollout(self) -> None:
        self.run(f"kubectl rollout status {self.kind}/bruit")

    def expect_stopped_rollout(self, log_words: str) -> None:
        """Waits until a new pod logs the words, and then for longer than it takes to go on from a ready one."""
        self.wait_for(f"kubectl logs -l app.kubernetes.io/name=bruit --tail=-1 | grep -F '{log_words}'")
        self.run(f"if kubectl rollout status {self.kind}/bruit --timeout=45s; then exit 1; fi\n"
                 f"test $(kubectl get {self.kind} bruit -o jsonpath={{.status.updatedNumberScheduled}}) = 1")

    def remove(self) -> None:
        self.run(f"kubectl delete {self.kind} bruit --cascade=foreground")


def try_manifests_of_last_release(cluster: Cluster) -> None:
    old = Installation(cluster, "old", "daemonset")
    # The head of each manifest has the commands for its secrets.
    old.run('bruit() { openssl rand -base64 32; }\n'
            'eval "$(sed -n \'/kubectl apply/q; s/^#   //p\' ../old/packaging/kubernetes.yaml)"\n'
            "sed 's,/bruit:.*,/bruit:old,' ../old/packaging/kubernetes.yaml | kubectl apply -f -")
    old.finish_rollout()
    old.fill()
    secrets = old.secrets()
    with asking("Kubernetes, from the last release's manifests, at first without DNS", old.console,
                [old.key_question()]):
        cluster.stop_dns()
        old.run("kubectl apply --validate=strict -f packaging/kubernetes.yaml")
        old.expect_stopped_rollout("gets no answer")
        cluster.start_dns("")
        old.finish_rollout()
        old.follow("From the manifests of release 0.3")
        old.run("helm upgrade bruit packaging/chart --wait --set settings.service_grace=3m")
        old.finish_rollout()
    assert old.secrets() == secrets, "the chart has not taken the existing secrets"
    old.expect_keys()
    old.remove()


def try_install(cluster: Cluster) -> Installation:
    daemons, started = Installation(cluster, "daemons", "daemonset"), now()
    daemons.run(f"kubectl taint node {cluster.nodes[1].name} dedicated=x:NoSchedule")
    daemons.follow("Install")
    daemons.run(f"kubectl exec service/bruit -- bruit wait -members=2 -timeout=2m\n"
                f"kubectl taint node {cluster.nodes[1].name} dedicated-")
    say(f"the chart is installed after {now() - started:.0f} s, also on a tainted node")
    daemons.fill()
    cluster.stop_dns()
    cluster.start_dns(section_blocks(PAGE, "Use it")[0].replace("CLUSTER-IP", daemons.address_of("bruit-dns")))
    daemons.console.wait_for(f"dig +short @{BRIDGE} web-0.service.consul | grep -x {BRIDGE}", 60)
    return daemons


def try_changes(daemons: Installation) -> None:
    secrets, console, questions = daemons.secrets(), daemons.console, daemons.questions()
    with asking("Kubernetes, rollout of the DaemonSet", console, questions):
        daemons.run("helm upgrade bruit packaging/chart")
        daemons.follow("Upgrade")
    assert daemons.secrets() == secrets, "an upgrade has changed the secrets"
    with asking("Kubernetes, change of the tokens", console, questions):
        daemons.follow("Change tokens and certificates")
        for pod in daemons.pods():
            address = daemons.run(f"kubectl get pod {pod} -o jsonpath={{.status.podIP}}")
            daemons.wait_for(f"curl -sS {address}:8500/v1/agent/self?token={daemons.token} | grep 'Permission denied'")
        daemons.read_token()
    with asking("Kubernetes, change of the key", console, questions):
        daemons.follow("Change the gossip key")
    with asking("Kubernetes, rollout with a wrong key", console, questions):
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


def try_crash(cluster: Cluster, installations: list[Installation]) -> None:
    """The services of the lost node's agents are rightly critical, so they must only return."""
    lost = cluster.nodes[1]
    questions = [question for each in installations for question in each.questions(without_node=lost.name)]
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
    try_crash(cluster, [daemons, try_stateful_set(cluster)])
    try_manifests_of_last_release(cluster)
