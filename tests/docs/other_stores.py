"""Moves the programs that need locks from a real Consul to another store, as the manual says; see sections.py."""
import glob
import json

from hosts import Host, Lan
from manual import inline_code
from rig.waiting import Skip
from sections import follows, need

PAGE = "reference/consul-agent.md"
# PostgreSQL refuses to run as root.
AS_POSTGRES = "exec unshare --map-user=postgres --map-group=postgres "
# Vault got Raft in 1.2, and conda-forge has only 1.1.3. So the keys move to its storage `file`.
VAULT = """
export VAULT_ADDR=http://127.0.0.1:8200
serve() {
    printf 'storage "%s" { path = "vault" } listener "tcp" { tls_disable = 1 } disable_mlock = true' "$1" >vault.hcl
    vault server -config=vault.hcl >>vault.log 2>&1 &
    prints initialized 'curl -fs $VAULT_ADDR/v1/sys/init'
}
serve consul
vault operator init -key-shares=1 -key-threshold=1 >secrets
key=$(sed -n 's/^Unseal Key 1: //p' secrets)
export VAULT_TOKEN="$(sed -n 's/^Initial Root Token: //p' secrets)"
vault operator unseal "$key"
vault write cubbyhole/colour is=green      # prints Success
kill $!
wait $!
echo 'storage_source "consul" { path = "vault" } storage_destination "file" { path = "vault" }' >migrate.hcl
MIGRATE
consul kv delete -recurse vault/
serve file
vault operator unseal "$key"
vault read cubbyhole/colour      # prints green
kill $!
"""
TERRAFORM = """
export CHECKPOINT_DISABLE=1
echo 'output "colour" { value = "green" }' >main.tf
backend() { printf 'terraform {\\n backend "%s" { %s }\\n}\\n' "$@" >backend.tf; }
backend consul 'path = "terraform"'
terraform init
terraform apply -auto-approve
backend pg 'conn_str = "postgres://postgres@127.0.0.1/postgres?sslmode=disable"'
echo yes | MIGRATE
consul kv delete terraform
terraform output      # prints green
"""


def start_patroni(host: Host, store: dict[str, object], programs: str) -> None:
    settings = {"scope": "shop", "name": "pg1", **store,
                "restapi": {"listen": "0.0.0.0:8008", "connect_address": f"{host.address}:8008"},
                "bootstrap": {"dcs": {"loop_wait": 1}, "initdb": ["no-sync"]},
                "postgresql": {"listen": "127.0.0.1:5432", "connect_address": f"{host.address}:5432", "data_dir": "pg",
                               "bin_dir": programs, "pgpass": "pgpass", "parameters": {"unix_socket_directories": "."},
                               "authentication": {"superuser": {"username": "postgres"},
                                                  "replication": {"username": "replica", "password": "invented"}}}}
    (host.folder / "patroni.yml").write_text(json.dumps(settings))
    host.start(f"cd {host.folder}; {AS_POSTGRES} patroni patroni.yml")
    host.run("curl -fs localhost:8008/leader      # prints running")


def move_patroni(host: Host, programs: str) -> None:
    """The database keeps running meanwhile."""
    here = f"cd {host.folder}\n"
    start_patroni(host, {"consul": {"host": "127.0.0.1:8500"}}, programs)
    database = host.output_of(here + "head -n 1 pg/postmaster.pid")
    host.run(here + inline_code(PAGE, "patronictl -c patroni.yml pause --wait"))
    host.terminals[-1].terminate()
    host.terminals[-1].wait()
    start_patroni(host, {"etcd3": {"host": "127.0.0.1:2379"}}, programs)
    host.run(here + inline_code(PAGE, "patronictl -c patroni.yml list") + "      # prints Maintenance mode: on")
    host.run(here + inline_code(PAGE, "patronictl -c patroni.yml resume") + "\nconsul kv delete -recurse service/shop")
    assert host.output_of(here + "head -n 1 pg/postmaster.pid") == database


@follows(PAGE, "Programs that need locks")
def move_to_other_stores(network: Lan) -> None:
    """Terraform's new store is the database of Patroni."""
    need("consul", "vault", "terraform", "patroni", "etcd")
    programs = max(glob.glob("/usr/lib/postgresql/*/bin"), default=None)
    if programs is None:
        raise Skip("needs PostgreSQL")
    host = network.new_host()
    host.start("consul agent -dev -disable-host-node-id -hcl='disable_update_check = true'")
    host.start(f"cd {host.folder}; etcd --unsafe-no-fsync")
    host.run("consul kv put colour green      # prints Success")
    move_patroni(host, programs)
    host.run(f"cd {host.folder}" + VAULT.replace("MIGRATE", inline_code(PAGE, "vault operator migrate")))
    host.run(f"cd {host.folder}" + TERRAFORM.replace("MIGRATE", inline_code(PAGE, "terraform init")))
    assert host.output_of("consul kv get -keys") == "colour\n"
    host.run(f'kill -s INT "$(head -n 1 {host.folder}/pg/postmaster.pid)"')
