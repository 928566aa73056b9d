"""Nomad, Micronaut and Orbitz's client, unchanged, in the story of test_clients.py. Each also registers a service."""
import subprocess
from pathlib import Path
from typing import Any

from harness import becomes, discovery, folder, same, write_file
from programs import program, start
from test_clients import AGENT, CLIENT, Shop

# The lists keep Nomad from looking for clouds and for Docker.
NOMAD = f"""
bind_addr = "{CLIENT}"
advertise {{ http = "{CLIENT}" rpc = "{CLIENT}" serf = "{CLIENT}" }}
disable_update_check = true
consul {{ address = "{AGENT}:8500" }}
server {{ bootstrap_expect = 1 }}
client {{
  network_interface = "lo"
  cpu_total_compute = 1000
  gc_disk_usage_threshold = 100
  options {{
    "fingerprint.allowlist" = "arch,consul,cpu,host,memory,network,nomad,signal,storage"
    "driver.allowlist" = "raw_exec"
  }}
}}
plugin "raw_exec" {{ config {{ enabled = true no_cgroups = true }} }}
"""

JOB = """
job "shop" {
  group "shop" {
    network {
      port "http" {}
    }
    service {
      name = "shop"
      port = "http"
      check {
        type = "script"
        task = "shop"
        command = "/bin/true"
        interval = "1s"
        timeout = "30s"
      }
    }
    task "shop" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args = ["1000"]
      }
      template {
        data = "{{if eq (key `config/shop/colour`) `red`}}{{range service `web`}}{{.Address}} {{end}}{{end}}"
        destination = "local/web"
        change_mode = "noop"
      }
    }
  }
}
"""

# Nomad's tasks outlive it, and it would make cgroups on this host.
CONFINED = ["unshare", "--pid", "--mount-proc", "--kill-child",
            "sh", "-c", 'mount -t tmpfs tmpfs /sys/fs/cgroup && exec "$@"', "sh"]


def new_shop(lab: Any, network: Any) -> Shop:
    shop = Shop(lab, network)
    shop.agent.put("kv/config/shop/colour", "red")
    shop.agent.put("catalog/register", {"Node": "printer", "Address": "127.60.4.1"})
    return shop


def expect_registered(shop: Shop, count: int = 1) -> None:
    becomes(lambda: len(shop.agent.instances("shop?passing")), count, seconds=120)


def start_java(lab: Any, java: str, name: str) -> Any:
    """Returns the lines that the program prints."""
    source = Path(__file__).parent / "java" / f"{name}.java"
    return start(lab, java, source, AGENT + ":8500", CLIENT, stdout=subprocess.PIPE).stdout


@discovery(long=True)
def test_micronaut(lab: Any, network: Any) -> None:
    java, shop = program("java-clients", "tools/clients java-clients"), new_shop(lab, network)
    lines = start_java(lab, java, "MicronautShop")
    same(lines.readline(), "red\n")
    shop.follow(lambda: next(lines).split())
    expect_registered(shop)


@discovery(long=True)
def test_orbitz(lab: Any, network: Any) -> None:
    java, shop = program("java-clients", "tools/clients java-clients"), new_shop(lab, network)
    lines = start_java(lab, java, "OrbitzShop")
    same([lines.readline(), lines.readline()], ["alpha beta printer\n", "red\n"])
    shop.follow(lambda: next(lines).split())
    expect_registered(shop)


@discovery(long=True)
def test_nomad(lab: Any, network: Any) -> None:
    """Nomad's client is not told where its server is, and finds it in the catalogue."""
    nomad, shop, data = program("nomad", "tools/clients nomad"), new_shop(lab, network), Path(folder(lab))
    for role, ports in ("server", ""), ("client", "ports { http = 5646 }"):
        start(lab, *CONFINED, nomad, "agent", "-" + role, f"-data-dir={data / role}",
              "-config=" + write_file(lab, "nomad.hcl", NOMAD + ports))
        becomes(lambda: len(shop.agent.instances("nomad?passing")), 3, seconds=120)

    def job(*words: str) -> None:
        subprocess.run([nomad, "job", words[0], f"-address=http://{CLIENT}:4646", "-detach", *words[1:]], check=True)
    job("run", write_file(lab, "shop.nomad", JOB))
    expect_registered(shop)
    rendered, = data.glob("client/alloc/*/shop/local/web")
    shop.follow(lambda: rendered.read_text().split())
    job("stop", "shop")
    becomes(lambda: shop.agent.instances("shop"), [], seconds=120)
