"""What the chart makes of its values, by itself and as a dependency. It needs Helm, but no cluster."""
import json
import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from lab import output_of
from supplies import ROOT
from support import LAST

CHART = ROOT / "packaging/chart"
# Each has the words that the refusal must name.
REFUSED = {
    "image: {tag: 20261229}": "tag",
    "image: {tag: 1.0}": "tag",
    "replicas: null": "replicas",
    "settings: {http_addr: 127.0.0.1}": "settings.http_addr",
    "settings: {keyring_file: /data/keyring}": "settings.keyring_file",
    "settings: {leave_on_terminate: true}": "settings.leave_on_terminate",
    "settings: {skip_leave_on_interrupt: false}": "settings.skip_leave_on_interrupt",
    "settings: {Leave_On_Terminate: true}": "settings.Leave_On_Terminate",
    "{settings: {tls_mode: require}, tls: {mode: accept, secret: a}}": "settings.tls_mode",
    "{settings: {tls_ca_file: /a}, tls: {mode: accept, secret: a}}": "settings.tls_ca_file",
    "{settings: {https_addr: ':9443'}, secrets: {certificate: a}}": "settings.https_addr",
    "{settings: {tags: {zone: a}}, zoneLabel: b}": "settings.tags.zone",
    "settings: {tags: {version: 1.0}}": "settings.tags.version",
    "settings: {tags: {canary: no}}": "settings.tags.canary",
    "settings: {tags: {weight: '0.5'}}": "settings.tags.weight",
    "settings: {node_meta: {rack: 010}}": "settings.node_meta.rack",
    "settings: {services: [{name: web, tags: [1.0]}]}": "in quotes",
    "settings: {services: [{name: web, meta: {version: 1.0}}]}": "in quotes",
    "zoneLabel: a b": "zoneLabel",
    "podAnnotations: {a: true}": "podAnnotations",
    "secrets: {key: a, tokens: a}": "different secrets",
    "secrets: {certificate: bruit}": "different secrets",
    "tls: {mode: require, secret: bruit-tokens}": "different secrets",
    "tls: {mode: require, group: a, secret: b}": "set one of",
    "tls: {mode: require, group: a.b}": "group",
    "prometheus: {tokenKey: tokens}": "tokenKey",
    "prometheus: {tokenKey: ''}": "tokenKey",
    "image: {digest: abc}": "digest",
    "fullnameOverride: My_Agents": "fullnameOverride",
    "podLabels: {app.kubernetes.io/name: a}": "podLabels must not",
    "commonLabels: {helm.sh/chart: a}": "commonLabels must not",
    "extraEnv: [{name: A, value: 1}]": "extraEnv",
    "networkPolicy: {enable: true}": "enable",
}
NUMBERS = """
image: {pullSecrets: ["010"]}
secrets: {key: "011", tokens: "012", certificate: "013"}
storage: {className: "014", size: "015"}
priorityClassName: "016"
prometheus: {podMonitor: true, tokenKey: "017"}
serviceAccount: {create: true, name: "018"}
commonLabels: {a: "019"}
"""
USUAL = """
commonLabels: {team: a}
commonAnnotations: {owner: b}
podLabels: {tier: c}
podAnnotations: {owner: d}
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]
serviceAccount: {create: true, annotations: {role: e}}
extraEnv: [{name: COLOUR, value: green}]
extraVolumes: [{name: scratch, emptyDir: {}}]
extraVolumeMounts: [{name: scratch, mountPath: /scratch}]
podSecurityContext: {runAsUser: "", runAsGroup: "", fsGroup: ""}
securityContext: {privileged: false}
networkPolicy: {enabled: true}
"""
ALL_OBJECTS = """
tls: {mode: require, secret: members}
prometheus: {podMonitor: true}
"""


def render(values: str, release: str = "bruit", chart: Path = CHART) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["helm", "template", release, str(chart), "-f", "-"], input=values,
                          capture_output=True, text=True, check=False)


def objects_of(values: str, release: str = "bruit", chart: Path = CHART) -> dict[str, Any]:
    """By KIND/NAME. kubectl turns the YAML into JSON, without a cluster."""
    done = render(values, release, chart)
    assert done.returncode == 0, done.stderr
    lines = subprocess.run(["kubectl", "patch", "--local", "--type=merge", "-p={}", "-f-", '-o=jsonpath={@}{"\\n"}'],
                           input=done.stdout, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()
    objects = {f"{each['kind']}/{each['metadata']['name']}": each for each in map(json.loads, lines)}
    assert len(objects) == len(lines), "two objects have one name"
    return objects


def check_usual_values() -> None:
    for settings, is_open in ("", True), ("rpc_addr: ':7373'", False), ("rpc_addr: ':7373', rpc_auth: a", True):
        assert ("BRUIT_OPEN_TO" in render(f"settings: {{{settings}}}").stdout) == is_open, settings
    digest = "sha256:" + "a" * 64
    objects = objects_of(f"{USUAL}{ALL_OBJECTS}kind: StatefulSet\nimage: {{digest: '{digest}'}}")
    for name, each in objects.items():
        assert (each["metadata"]["labels"]["team"], each["metadata"]["annotations"]["owner"]) == ("a", "b"), name
    assert objects["ServiceAccount/bruit"]["metadata"]["annotations"]["role"] == "e"
    template = objects["StatefulSet/bruit"]["spec"]["template"]
    metadata, pod = template["metadata"], template["spec"]
    assert {"team", "tier"} < set(metadata["labels"]) and metadata["annotations"]["owner"] == "d"
    assert pod["serviceAccountName"] == "bruit" and "nodeAffinity" in pod["affinity"]
    assert set(pod["securityContext"]) == {"runAsNonRoot", "seccompProfile"} and "65532" not in json.dumps(pod)
    for container in pod["initContainers"] + pod["containers"]:
        assert container["image"] == "localhost/bruit@" + digest
        assert {"privileged", "capabilities"} < set(container["securityContext"])
    text = render("podSecurityContext: {runAsUser: 1000660000, runAsGroup: 0, fsGroup: 1000660001}\n"
                  "tls: {mode: require, issuer: {name: a}}").stdout
    assert " 1000660000:0 /data" in text and 'fs-group: "1000660001"' in text and "65532" not in text


def check_group() -> None:
    """The certificate must have the agent's name, and the agent must not see the invitation."""
    for kind, path in ("DaemonSet", "/a"), ("DaemonSet", ""), ("StatefulSet", "/a"):
        objects = objects_of(f"kind: {kind}\nstorage: {{hostPath: '{path}'}}\ntls: {{mode: require, group: g}}")
        pod = objects[f"{kind}/bruit"]["spec"]["template"]["spec"]
        accept, [agent] = pod["initContainers"][-1], pod["containers"]
        [variable] = [each["name"] for each in agent["env"] if each.get("valueFrom") == accept["env"][0]["valueFrom"]]
        assert f"-node=$({variable}).g" in agent["args"] and "tls-secret" not in json.dumps(agent)


def check_zone() -> None:
    for kind in "DaemonSet", "StatefulSet":
        objects = objects_of(f"kind: {kind}\nzoneLabel: topology.kubernetes.io/region\nsettings: {{tags: {{a: b}}}}")
        [agent] = objects[f"{kind}/bruit"]["spec"]["template"]["spec"]["containers"]
        fields = {each["valueFrom"]["fieldRef"]["fieldPath"]: each["name"]
              for each in agent["env"] if "valueFrom" in each}
        variable = fields["metadata.labels['topology.kubernetes.io/region']"]
        assert f"-tag=zone=$({variable})" in agent["args"]
    assert "zone" not in render("").stdout


def check_policy() -> None:
    objects = objects_of("networkPolicy: {enabled: true}\nsecrets: {certificate: a}")
    agents, policy = objects["DaemonSet/bruit"]["spec"], objects["NetworkPolicy/bruit"]["spec"]
    assert policy["podSelector"] == agents["selector"]
    [container] = agents["template"]["spec"]["containers"]
    assert ({(port["port"], port["protocol"]) for rule in policy["ingress"] for port in rule["ports"]} ==
            {(port["containerPort"], port["protocol"]) for port in container["ports"]})
    closed = objects_of("networkPolicy: {enabled: true, httpFrom: [], dnsFrom: []}")["NetworkPolicy/bruit"]
    assert [rule["from"] for rule in closed["spec"]["ingress"]] == [[{"podSelector": agents["selector"]}]]


def check_names(folder: Path) -> None:
    """Helm's own example is the application, and has the chart twice."""
    assert "DaemonSet/shop-a" in objects_of("nameOverride: a", "shop")
    text = render(f"{USUAL}{ALL_OBJECTS}fullnameOverride: a", "shop").stdout
    assert set(re.findall(r"\S.*shop.*", text)) == {"app.kubernetes.io/instance: shop"}
    shop = folder / "shop"
    output_of(["helm", "create", str(shop)])
    shutil.copytree(CHART, shop / "charts/bruit")
    with open(shop / "Chart.yaml", "a") as file:
        file.write("dependencies:\n- {name: bruit, version: '*', condition: bruit.enabled}\n"
                   "- {name: bruit, version: '*', alias: my_Store}\n")
    for release in "shop", "bruit", "shop" + "s" * 49:
        objects = objects_of("{global: {a: b}, bruit: {enabled: true}, my_Store: {kind: StatefulSet}}", release, shop)
        pods = {name: each["spec"]["template"]["metadata"]["labels"] for name, each in objects.items()
                if "template" in each.get("spec", {})}
        assert len(pods) == 3
        for name in (name for name in objects if name.startswith("Service/")):
            [selected] = [pod for pod in pods if objects[name]["spec"]["selector"].items() <= pods[pod].items()]
            assert re.fullmatch(r"Service/[a-z0-9-]{1,63}", name) and selected.split("/")[1] in name, name
    # Helm 4.2 passes on a null from the user, but none from the parent's values.yaml.
    values = "\nbruit:" + USUAL.replace("\n", "\n  ")
    by_user = objects_of(values.replace('""', "null"), "shop", shop)
    with open(shop / "values.yaml", "a") as file:
        file.write(values)
    for objects in by_user, objects_of("", "shop", shop):
        context = objects["DaemonSet/shop-bruit"]["spec"]["template"]["spec"]["securityContext"]
        assert set(context) == {"runAsNonRoot", "seccompProfile"}, context


def check_last_release(folder: Path) -> None:
    def fixed_parts(objects: dict[str, Any]) -> dict[str, Any]:
        return {name: [each.get("spec", {}).get(field) for field in ("selector", "serviceName", "volumeClaimTemplates")]
                for name, each in objects.items()}
    output_of(["sh", "-ec", 'git archive "$0" packaging/chart | tar -xC "$1"', LAST.commit, str(folder)], folder=ROOT)
    old = folder / "packaging/chart"
    for kind in "DaemonSet", "StatefulSet":
        values = f"{ALL_OBJECTS}kind: {kind}"
        assert fixed_parts(objects_of(values, "shop", old)) == fixed_parts(objects_of(values, "shop"))
    # Today's chart with the old values.yaml is what --reuse-values renders.
    shutil.copytree(CHART, old, dirs_exist_ok=True, ignore=shutil.ignore_patterns("values.yaml"))
    for values in "", "networkPolicy: {enabled: true}\npodSecurityContext: {fsGroup: 1}":
        values += "\nsecrets: {create: false}"
        assert objects_of(values, chart=old) == objects_of(values), "--reuse-values gives other objects"
    (old / "values.yaml").write_text(re.sub("(?m)^valuesVersion:.*", "", (old / "values.yaml").read_text()))
    assert "--reset-then-reuse-values" in render("", chart=old).stderr


def run() -> None:
    for values, words in REFUSED.items():
        done = render(values)
        assert done.returncode != 0 and words in done.stderr, f"{values} is not refused: {done.stderr}"
    for kind in "DaemonSet", "StatefulSet":
        done = render(f"kind: {kind}{NUMBERS}", release="no")
        bare = re.findall(r"^.*(?: 01\d[:}]?|: no}?)$|^ *01\d:", done.stdout, re.MULTILINE)
        assert done.returncode == 0 and not bare, f"YAML takes these for no texts: {bare} {done.stderr}"
        assert "- -require-encryption" in done.stdout, "a secret without a key would open the cluster"
    check_usual_values()
    check_group()
    check_zone()
    check_policy()
    with tempfile.TemporaryDirectory() as folder:
        check_names(Path(folder))
        check_last_release(Path(folder))
