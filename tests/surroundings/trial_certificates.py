"""The chart with certificates for its agents, under two kubelets, as reference/chart.md describes it."""
import re

from client import asking
from kubelets import Cluster
from lab import Lab, say
from manual import inline_code, section_blocks
from trial_kubernetes import CLONE, Installation

PAGE = "reference/chart.md"
IMAGE_CONTEXT = CLONE + "/build/container/root"
PROGRAM = f'bruit() {{ {IMAGE_CONTEXT}/files/bin/bruit "$@"; }}\n'


def try_folders_of_nodes(cluster: Cluster) -> None:
    """A new cluster, which requires TLS from its start."""
    daemons = Installation(cluster, "daemons", "daemonset")
    names = " ".join(node.name for node in cluster.nodes)
    daemons.run(f"{PROGRAM}mkdir /share/nodes\ncd /share/nodes\nbruit tls ca\nbruit tls cert {names}")
    for node in cluster.nodes:
        node.run(f"install -D -o 65532 -m 600 -t /etc/members ca.pem {node.name}.pem {node.name}-key.pem",
                 "/share/nodes")
    daemons.run("helm install bruit packaging/chart --wait --set tls.mode=require,tls.hostPath=/etc/members")
    daemons.fill()
    daemons.wait_for("kubectl exec service/bruit -- bruit doctor | grep 'all 2 live members require it'")
    daemons.expect_keys()
    daemons.run("helm uninstall bruit")


def try_group(cluster: Cluster) -> None:
    """A new cluster from a group's invitation, which then moves to another group."""
    daemons = Installation(cluster, "group", "daemonset")
    [install] = section_blocks(PAGE, "Invite the nodes as a group")
    daemons.run(PROGRAM + install)
    daemons.fill()
    daemons.wait_for("kubectl exec service/bruit -- bruit doctor | grep 'all 2 live members require it'")
    daemons.run(PROGRAM + install.partition("\n")[2].replace("nodes", "next").replace("install", "upgrade") +
                "kubectl rollout status daemonset/bruit")
    daemons.run(PROGRAM + """kubectl port-forward daemonset/bruit 17373:7373 >/dev/null 2>&1 &
until bruit members -rpc-addr=127.0.0.1:17373 >/dev/null; do sleep 1; done
bruit revoke -rpc-addr=127.0.0.1:17373 -group=nodes
kill $!""")
    for node in cluster.nodes:
        daemons.run(f"kubectl exec service/bruit -- bruit wait -node={node.name}.next")
    daemons.expect_keys()
    daemons.run("helm uninstall bruit; rm -r bruit-ca")
    say("the nodes have joined as a group, and moved to another")


def try_secret(cluster: Cluster) -> None:
    stateful = Installation(cluster, "stateful", "statefulset")
    cluster.add_volumes([cluster.nodes[0], *cluster.nodes])
    stateful.run("kubectl label namespace stateful pod-security.kubernetes.io/enforce=restricted\n"
                 "helm install bruit packaging/chart --wait --set kind=StatefulSet")
    stateful.fill()
    make, move = section_blocks(PAGE, "Switch certificates on")
    renew, revoke = section_blocks(PAGE, "Renew and revoke")
    store = make[make.index("store() {"):make.rindex("store")]
    with asking("Kubernetes, the move to certificates, and a renewal", stateful.console, stateful.questions()):
        stateful.run(PROGRAM + make + move)
        say("all pods require TLS")
        files = stateful.run("kubectl exec bruit-1 -- sh -c 'ls /etc/bruit-tls; ls /all 2>/dev/null || true'")
        assert sorted(files.split()) == ["bruit-1-key.pem", "bruit-1.pem", "ca.pem"], files
        stateful.run(PROGRAM + store + renew)
        stateful.wait_for("kubectl exec bruit-0 -- cat /etc/bruit-tls/bruit-0.pem | cmp - members/bruit-0.pem")
        # One pod has logged its start with accept, the two later steps, and the new files.
        stateful.wait_for("test $(kubectl logs bruit-0 | grep -c 'TLS between members: .*trusted authorities') -ge 4")
    stateful.expect_keys()
    stateful.run(PROGRAM + revoke)
    stateful.run("kubectl exec bruit-0 -- bruit kv put -ack=2 after secret\n"
                 "if kubectl exec bruit-2 -- bruit kv get after | grep secret; then exit 1; fi")
    say("a revoked pod learns nothing")
    readmit = inline_code(PAGE, "bruit revoke -readmit")
    stateful.run(PROGRAM + store + renew.replace("bruit-0", "bruit-2") + re.sub("bruit revoke.*", readmit, revoke))
    stateful.wait_for("kubectl exec bruit-2 -- bruit kv get after | grep secret")
    say("it returns with a readmitted certificate")


def run(lab: Lab) -> None:
    cluster = Cluster(lab)
    try_group(cluster)
    try_folders_of_nodes(cluster)
    try_secret(cluster)
