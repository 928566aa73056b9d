"""A real Kubernetes in a lab: the control plane and CoreDNS on the bridge, and a kubelet on each of two hosts."""
import base64
import json
import secrets
import signal

from lab import BRIDGE, Host, Lab, say

SERVICE_NETWORK = "10.96.0.0/24"
NODE_NUMBERS = (1, 2)

# Every pod needs a container that holds its namespaces.
SAVE_IMAGES = r"""
systemctl start docker
for root in */build/container/root; do
    release=${root%%/*}
    docker build -t localhost/bruit:$release -f $release/packaging/Containerfile $root
done
version=$(sed -n 's/^appVersion: //p' new/packaging/chart/Chart.yaml)
docker tag localhost/bruit:new localhost/bruit:$version
printf 'FROM localhost/bruit:new\nSTOPSIGNAL SIGKILL\nENTRYPOINT ["sleep", "2147483647"]\n' |
    docker build -t localhost/pause:1 -
docker save localhost/pause:1 localhost/bruit >images.tar
"""
# The lab's cgroups have no controllers, so limits of memory and CPU are not applied.
CONTAINERD = """version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "/etc/cni/net.d"}
"""
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "cgroupsPerQOS": False,
    "enforceNodeAllocatable": [], "failSwapOn": False, "oomScoreAdj": 0, "maxOpenFiles": 4096,
    "evictionHard": {"nodefs.available": "1%"}, "imageGCHighThresholdPercent": 100, "clusterDNS": [BRIDGE],
    "clusterDomain": "cluster.local", "syncFrequency": "10s", "authorization": {"mode": "AlwaysAllow"},
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}}}
# The kubelet insists on these settings of the whole kernel. Files stand in for them, so the machine keeps its own.
START_NODE = """
mkdir -p /run/sysctl
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=/run/sysctl/$(basename "${setting%=*}")
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
done
[ -e /dev/kmsg ] || ln -s null /dev/kmsg
echo 1 >/proc/sys/net/ipv4/ip_forward
install -D containerd.toml /etc/containerd/config.toml
install -D "$(hostname).conflist" /etc/cni/net.d/10-lab.conflist
systemctl start containerd
ctr -n k8s.io images import images.tar
systemd-run -u kubelet /programs/kubelet --config=/share/kubelet.json --kubeconfig=/share/kubeconfig \
    --node-ip="$(hostname -i)"
systemd-run -u kube-proxy /programs/kube-proxy --kubeconfig=/share/kubeconfig --cluster-cidr=10.244.0.0/16 \
    --oom-score-adj=0 --conntrack-max-per-core=0
"""


class Cluster:
    """kubectl and helm run on the first node, `console`, which no trial crashes."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        builder = lab.new_host(3)
        builder.run(SAVE_IMAGES)
        builder.crash()
        self.nodes = [lab.new_host(number) for number in NODE_NUMBERS]
        self.console = self.nodes[0]
        self.start_control_plane()
        self.start_dns("")
        for node in self.nodes:
            self.start_node(node)
        lab.run("ip", "route", "replace", SERVICE_NETWORK, "via", self.console.address)
        self.console.wait_for("kubectl get serviceaccount default && kubectl wait --for=condition=Ready node " +
                              " ".join(node.name for node in self.nodes))
        say("two kubelets are ready")

    def start_control_plane(self) -> None:
        token, folder = secrets.token_hex(16), self.lab.folder
        (folder / "tokens").write_text(f"{token},admin,1,system:masters\n")
        self.lab.run("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", f"{folder}/key")
        self.lab.run("openssl", "req", "-x509", "-key", f"{folder}/key", "-subj", "/CN=api", "-addext",
                     "subjectAltName=IP:" + BRIDGE, "-out", f"{folder}/cert")
        server = {"server": f"https://{BRIDGE}:6443",
                  "certificate-authority-data": base64.b64encode((folder / "cert").read_bytes()).decode()}
        (self.lab.share / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "lab",
            "clusters": [{"name": "lab", "cluster": server}], "users": [{"name": "lab", "user": {"token": token}}],
            "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "lab"}}]}))
        (self.lab.share / "kubeconfig").chmod(0o600)
        self.start("etcd", "--data-dir=etcd --unsafe-no-fsync")
        self.start("kube-apiserver",
                   f"--etcd-servers=http://127.0.0.1:2379 --advertise-address={BRIDGE} --token-auth-file=tokens "
                   f"--tls-cert-file=cert --tls-private-key-file=key --service-cluster-ip-range={SERVICE_NETWORK} "
                   "--kubelet-preferred-address-types=InternalIP --service-account-issuer=lab "
                   "--service-account-key-file=key --service-account-signing-key-file=key")
        self.console.wait_for("kubectl get --raw /readyz")
        alone = "--kubeconfig=share/kubeconfig --leader-elect=false --secure-port=0"
        self.start("kube-controller-manager", f"{alone} --flex-volume-plugin-dir={folder}/plugins")
        self.start("kube-scheduler", alone)

    def start(self, program: str, flags: str) -> None:
        self.lab.start(program, str(self.lab.programs / program), *flags.split())

    def start_dns(self, more: str) -> None:
        """Starts CoreDNS with the usual cache, and `more` at the end of its Corefile."""
        (self.lab.folder / "Corefile").write_text(
            ".:53 {\n kubernetes cluster.local {\n  kubeconfig share/kubeconfig\n  ttl 30\n }\n cache 30\n}\n" + more)
        self.dns = self.lab.start("coredns", str(self.lab.programs / "coredns"), "-conf", "Corefile")
        self.console.wait_for(f"dig +short @{BRIDGE} kubernetes.default.svc.cluster.local | grep ^10")

    def stop_dns(self) -> None:
        self.dns.send_signal(signal.SIGKILL)
        self.dns.wait()

    def start_node(self, node: Host) -> None:
        """Also after each new boot of the host."""
        bridge = {"type": "bridge", "bridge": "cni0", "isDefaultGateway": True, "hairpinMode": True,
                  "ipam": {"type": "host-local", "ranges": [[{"subnet": f"10.244.{node.number}.0/24"}]]}}
        share = self.lab.share
        (share / f"{node.name}.conflist").write_text(json.dumps({"cniVersion": "1.0.0", "name": "lab",
                                                                 "plugins": [bridge]}))
        (share / "containerd.toml").write_text(CONTAINERD)
        (share / "kubelet.json").write_text(json.dumps(KUBELET))
        self.lab.run("ip", "route", "replace", f"10.244.{node.number}.0/24", "via", node.address)
        for other in self.nodes:
            if other is not node:
                node.run(f"ip route add 10.244.{other.number}.0/24 via {other.address}")
        node.run(START_NODE)

    def add_volumes(self, nodes: list[Host]) -> None:
        """Offers a local volume on each of these nodes to the claims of a StatefulSet."""
        for number, node in enumerate(nodes):
            node.run(f"mkdir -p /srv/volume-{number}")
            place = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node.name]}
            volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"volume-{number}"},
                      "spec": {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"],
                               "local": {"path": f"/srv/volume-{number}"},
                               "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [place]}]}}}}
            self.console.run(f"echo '{json.dumps(volume)}' | kubectl create -f -")
