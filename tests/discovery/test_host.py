"""What the host around an agent expects of it: names in syslog, commands of Compose files, and foreign files."""
import os
import socket
import subprocess
from typing import Any

from harness import SECONDS, Node, discovery, folder, same, write_file
from support import PATIENCE, Skip, until

NOBODY = 65534


def first_syslog_line(lab: Any, *words: str) -> str:
    """Runs a link named consul in a network of its own. Its /dev has a socket of the test as `log`."""
    files = folder(lab)
    os.symlink(os.path.abspath(lab.binaries["ours"]), files + "/consul")
    isolated = ["unshare", "--map-root-user", "--net", "--mount", "sh", "-ec"]
    if subprocess.run([*isolated, "true"], check=False).returncode != 0:
        raise Skip("this system allows no namespaces")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as daemon:
        daemon.bind(files + "/log")
        daemon.settimeout(SECONDS * PATIENCE)
        script = 'ip link set lo up; mount --bind "$0" /dev; exec "$0/consul" "$@"'
        with subprocess.Popen([*isolated, script, files, *words], stdout=subprocess.DEVNULL) as agent:
            try:
                return daemon.recv(1000).decode()
            finally:
                agent.kill()


@discovery()
def test_consuls_agent_has_its_name_in_syslog(lab: Any) -> None:
    assert " consul[" in first_syslog_line(lab, "agent", "-dev", "-syslog")


@discovery({"program": {"words": ["consul", "agent"]}, "path": {"words": ["/bin/consul", "agent"]},
            "flags": {"words": []}})
def test_the_commands_of_compose_files_start_an_agent(lab: Any, words: list[str]) -> None:
    assert "agent: " in first_syslog_line(lab, *words, "-dev", "-syslog")


@discovery()
def test_validate_warns_of_files_that_the_agents_user_cannot_read(lab: Any) -> None:
    data, tokens = folder(lab), write_file(lab, "tokens", "write secret")
    settings = write_file(lab, "a.json", {"data_dir": data, "http_addr": ":8500", "http_token_file": tokens})
    same(lab.command("ours", "validate", settings)[::2], (0, ""))
    try:
        os.chown(data, NOBODY, NOBODY)
    except OSError:
        raise Skip("only root can give a folder to another user") from None
    os.chmod(os.path.dirname(settings), 0o755)
    os.chmod(settings, 0o644)
    code, _, warnings = lab.command("ours", "validate", settings)
    same((code, f"nobody cannot read '{tokens}'" in warnings, settings in warnings), (0, True, False))


@discovery({"mark": {"text": "\ufeff{}\r\n"}, "bare-cr": {"text": "# seeds\r{}\r"}})
def test_seed_files_of_other_systems_are_read(lab: Any, text: str) -> None:
    seeds = write_file(lab, "seeds", text.format(Node(lab, "seed").gossip_address))
    Node(lab, flags=["-retry-join=file://" + seeds])
    lab.agree(SECONDS)


@discovery()
def test_a_seed_file_in_utf_16_without_a_mark_is_named(lab: Any) -> None:
    seeds = folder(lab) + "/seeds"
    with open(seeds, "w", encoding="utf-16-le") as file:
        file.write(lab.block.address(1))
    node = Node(lab, flags=["-retry-join=file://" + seeds])
    until(lambda: node.log_since(0, "save it as UTF-8"), SECONDS, "the advice")


def run_without_privileges(lab: Any, *words: str) -> tuple[int, str]:
    """In a user namespace that maps nobody, the mode of a file holds for root too."""
    isolated = ["unshare", "--user", "--net"]
    if subprocess.run([*isolated, "true"], check=False).returncode != 0:
        raise Skip("this system allows no namespaces")
    done = subprocess.run([*isolated, lab.binaries["ours"], *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=SECONDS * PATIENCE, check=False)
    return done.returncode, done.stdout


@discovery({"without_key": {"more": {}}, "outdated_key": {"more": {"encrypt": "Z2dnZ2dnZ2dnZ2dnZ2dnZw=="}}})
def test_a_keyring_of_consul_in_a_closed_folder_is_not_taken_for_absent(lab: Any, more: Any) -> None:
    data = folder(lab)
    os.mkdir(data + "/serf", 0)
    settings = write_file(lab, "a.json", {"data_dir": data, "bind_addr": "127.0.0.1", **more})
    try:
        for words, wanted in (("validate", settings), 0), (("agent", "-config-file", settings), 1):
            code, out = run_without_privileges(lab, "consul", *words)
            assert code == wanted and "serf/local.keyring" in out, out
        assert not os.path.exists(data + "/bruit/local.keyring")
    finally:
        os.rmdir(data + "/serf")


@discovery()
def test_a_file_in_a_closed_folder_is_not_left_out_of_the_authorities(lab: Any) -> None:
    files = folder(lab)
    for words in ("ca",), ("cert", "a"):
        subprocess.run([os.path.abspath(lab.binaries["ours"]), "tls", *words], cwd=files, check=True,
                       capture_output=True)
    os.mkdir(files + "/closed", 0)
    os.mkdir(files + "/all")
    os.symlink("../ca.pem", files + "/all/ca.pem")
    os.symlink("../closed/crl.pem", files + "/all/crl.pem")
    try:
        for kind, more in (("tls", {"tls_ca_file": files + "/all", "tls_mode": "require",
                                    "tls_name": "{name}.bruit.internal"}),
                           ("https", {"https_client_ca_file": files + "/all", "https_addr": "127.0.0.1:8501"})):
            settings = {"node_name": "a", f"{kind}_cert_file": files + "/a.pem",
                        f"{kind}_key_file": files + "/a-key.pem", **more}
            code, out = run_without_privileges(lab, "validate", write_file(lab, "a.json", settings))
            assert code != 0 and "crl.pem" in out, out
        code, out = run_without_privileges(lab, "tls", "cert", f"-ca-file={files}/ca.pem", f"-out={files}",
                                           f"-ca-key-file={files}/closed/key.pem", "b")
        assert "permission denied" in out and "bruit tls ca" not in out, out
    finally:
        os.rmdir(files + "/closed")
