"""What the chart makes of unusual values. It needs Helm, but no cluster."""
import re
import subprocess

from supplies import ROOT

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
    "podAnnotations: {a: true}": "podAnnotations",
    "secrets: {key: a, tokens: a}": "different secrets",
    "secrets: {certificate: bruit}": "different secrets",
    "tls: {mode: require, secret: bruit-tokens}": "different secrets",
    "prometheus: {tokenKey: tokens}": "tokenKey",
    "prometheus: {tokenKey: ''}": "tokenKey",
}
NUMBERS = """
image: {pullSecrets: ["010"]}
secrets: {key: "011", tokens: "012", certificate: "013"}
storage: {className: "014", size: "015"}
priorityClassName: "016"
prometheus: {podMonitor: true, tokenKey: "017"}
"""


def render(values: str, release: str = "bruit") -> subprocess.CompletedProcess[str]:
    return subprocess.run(["helm", "template", release, str(ROOT / "packaging/chart"), "-f", "-"], input=values,
                          capture_output=True, text=True, check=False)


def run() -> None:
    for values, words in REFUSED.items():
        done = render(values)
        assert done.returncode != 0 and words in done.stderr, f"{values} is not refused: {done.stderr}"
    for kind in "DaemonSet", "StatefulSet":
        done = render(f"kind: {kind}{NUMBERS}", release="no")
        bare = re.findall(r"^.*(?: 01\d[:}]?|: no}?)$|^ *01\d:", done.stdout, re.MULTILINE)
        assert done.returncode == 0 and not bare, f"YAML takes these for no texts: {bare} {done.stderr}"
        assert "- -require-encryption" in done.stdout, "a secret without a key would open the cluster"
