"""The chart under two kubelets: upgrades from the last release's chart, a dependency, and the loss of all pods."""
from chart_values import USUAL
from client import KEY_COUNT, expect_keys, put_keys
from kubelets import Cluster
from lab import BRIDGE, Host, Lab, say
from manual import only_block
from rig.waiting import now

OLD_CHART, NEW_CHART = "old/packaging/chart", "new/packaging/chart"
SEEDS = "diskless.default.svc.cluster.local"
DISKLESS_PODS = "-l app.kubernetes.io/name=diskless"
LASTING_CACHE = SEEDS + ":53 {\n kubernetes cluster.local {\n  kubeconfig share/kubeconfig\n  ttl 3600\n }\n cache\n}\n"


def make_parent(console: Host, chart: str) -> None:
    console.write("shop/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n" +
                  only_block("operating/kubernetes.md", "As a dependency"))
    console.run(f"rm -rf shop/charts; mkdir shop/charts; cp -R {chart} shop/charts/bruit")


def pods_of(console: Host, workload: str) -> list[str]:
    """Waits for the rollout first."""
    console.run("kubectl rollout status " + workload)
    pods = console.run("kubectl get pods -o name -l app.kubernetes.io/name=" + workload.split("/")[1]).split()
    assert len(pods) == 2, pods
    return pods


def fill(console: Host, workload: str) -> None:
    pod = pods_of(console, workload)[0]
    console.run(f"kubectl exec {pod} -- bruit wait -members=2 -timeout=2m")
    put_keys(console, f"kubectl exec {pod} -- sh")


def try_upgrades(console: Host) -> None:
    """Each workload comes with the user that its agents have afterwards."""
    workloads = {"daemonset/bruit": 65532, "statefulset/store": 65532, "daemonset/shop-bruit": 1000}
    make_parent(console, OLD_CHART)
    console.run(f"""helm install bruit {OLD_CHART} --set image.tag=old
                    helm install store {OLD_CHART} --set image.tag=old,kind=StatefulSet,replicas=2
                    helm install shop ./shop --set bruit.image.tag=old""")
    for workload in workloads:
        fill(console, workload)
    say("the last release's chart runs as a DaemonSet, as a StatefulSet, and as a dependency")
    objects = ("kubectl get daemonset,statefulset,service,secret,pvc -l app.kubernetes.io/name "
               "-o custom-columns=:metadata.name,:metadata.uid,:spec.selector,:data")
    before = console.run(objects)
    make_parent(console, NEW_CHART)
    console.run(f"""helm upgrade bruit {NEW_CHART} --set image.tag=new
                    helm upgrade store {NEW_CHART} --reuse-values --set image.tag=new,commonLabels.team=a
                    helm upgrade shop ./shop --set bruit.image.tag=new,bruit.podSecurityContext.runAsUser=1000
                    helm upgrade shop ./shop --reuse-values""")
    for workload, user in workloads.items():
        for pod in pods_of(console, workload):
            fields = "{.spec.containers[0].image} {.spec.securityContext.runAsUser}"
            console.expect(f"kubectl get {pod} -o 'jsonpath={fields}'", f"localhost/bruit:new {user}")
            expect_keys(console, f"kubectl exec {pod} -- sh")
    console.run(f"helm upgrade bruit {NEW_CHART} --set nameOverride=other 2>&1 | grep 'set fullnameOverride=bruit,'")
    console.expect(objects, before)
    say(f"each upgrade keeps names, selectors, secrets and all {KEY_COUNT} keys; a new name is refused")
    console.run("helm uninstall store shop")


def try_dependency(console: Host) -> None:
    """An upgrade switches it on, beside the release `bruit`, which must not take its pods for its own."""
    console.write("shop/values.yaml", "bruit:" + USUAL.replace("\n", "\n  "))
    console.run("helm install mall ./shop --set bruit.enabled=false\n"
                "helm upgrade mall ./shop --set bruit.enabled=true,bruit.storage.hostPath=")
    fill(console, "daemonset/mall-bruit")
    pods_of(console, "daemonset/bruit")
    console.expect("kubectl exec service/mall-bruit -- sh -ec 'touch /scratch/file; echo $COLOUR'", "green")
    console.run("! kubectl get daemonset/mall-bruit -o yaml | grep -e runAsUser -e runAsGroup -e fsGroup")
    console.run("""kubectl get serviceaccount,networkpolicy mall-bruit
                   helm template other ./shop | kubectl create --dry-run=server --validate=strict -f -""")
    say("a new dependency has names of its own, and runs with the usual values and without a fixed user")


def replace_pods(cluster: Cluster, corefile: str) -> None:
    """Ends all pods at once, just after an empty cache of DNS has got their addresses."""
    cluster.stop_dns()
    cluster.start_dns(corefile)
    cluster.console.wait_for(f"test $(dig +short @{BRIDGE} {SEEDS} | wc -l) = 2")
    cluster.console.run("kubectl delete pods " + DISKLESS_PODS)


def expect_new_cluster(console: Host, event: str) -> None:
    started = now()
    console.wait_for(f"test $(kubectl wait --for=condition=Ready --timeout=0 pods {DISKLESS_PODS} | wc -l) = 2")
    say(f"new pods without disks are ready {now() - started:.0f} s after {event}")
    for pod in pods_of(console, "daemonset/diskless"):
        console.expect(f"kubectl exec {pod} -- bruit kv list stored/", "")
    fill(console, "daemonset/diskless")


def try_loss_of_all_pods(cluster: Cluster) -> None:
    """The new pods reach no seed and are none, until DNS has forgotten the old ones. Then they must found a cluster."""
    console = cluster.console
    console.run(f"helm install diskless {NEW_CHART} --set image.tag=new,storage.hostPath=")
    expect_new_cluster(console, "the installation")
    replace_pods(cluster, "")
    expect_new_cluster(console, "the end of all old ones, with the usual cache of DNS")
    replace_pods(cluster, LASTING_CACHE)
    console.wait_for(f"test $(kubectl logs --tail=-1 --prefix {DISKLESS_PODS} | grep 'is no seed itself' |"
                     " cut -d ] -f 1 | sort -u | wc -l) = 2")
    console.expect("kubectl get daemonset diskless -o jsonpath={.status.numberReady}", "0")
    cluster.stop_dns()
    cluster.start_dns("")
    expect_new_cluster(console, "the end of a cache that has outlasted their wait")
    console.run("helm uninstall diskless")


def run(lab: Lab) -> None:
    cluster = Cluster(lab)
    try_loss_of_all_pods(cluster)
    cluster.add_volumes(cluster.nodes)
    try_upgrades(cluster.console)
    try_dependency(cluster.console)
