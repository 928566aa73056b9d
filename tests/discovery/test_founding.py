"""Only a seed founds a cluster, and a server in a minority names no leader."""
from typing import Any

from harness import discovery
from stories import Site


@discovery()
def test_a_single_server_that_lists_only_itself_is_well(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play("""
one& sh -c 'exec consul agent -server -bootstrap-expect=1 -data-dir=d -retry-join=10.82.0.1 -retry-interval=1s > log'
one$ grep -c 'Join completed' log && bruit doctor > /dev/null && curl -s localhost:8500/v1/status/leader && echo
1
"10.82.0.1:8300"
one$ ! grep 'retrying in' log
""")


@discovery()
def test_a_first_host_is_well_if_its_seed_is_its_own_address_and_not_a_lookup(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play("""
a& sh -c 'exec bruit agent -retry-join=10.82.0.1 > log'
b& sh -c 'exec bruit agent -retry-join="exec://echo 10.82.0.2" > log'
a$ grep -q 'reached only this agent' log && bruit doctor > /dev/null
b$ bruit doctor | grep -c 'reached only this agent'
1
""")


@discovery()
def test_a_server_that_restarts_in_a_minority_names_no_leader(lab: Any) -> None:
    """Only its disk says that the other two are servers. It waits 30 s for them, which is longer than one step may."""
    server = ("sh -c 'echo $$ > pid; exec consul agent -server -data-dir=d -retry-interval=1s "
              "-retry-join=10.82.0.1 -retry-join=10.82.0.2 -retry-join=10.82.0.3'")
    ask = "curl -s -o /dev/null -w '%{http_code}\\n' localhost:8500/v1/kv/db"
    Site(lab, lab.binaries["ours"]).play(f"""
a& {server}
b& {server}
c& {server}
a$ consul members | grep -c alive && consul kv put db up > /dev/null
3
a$ ip route add blackhole 10.82.0.2 && ip route add blackhole 10.82.0.3
a$ curl -s localhost:8500/v1/status/leader && echo && {ask}?consistent && {ask}
""
500
200
a$ kill -9 $(cat pid) && rm pid
a& {server}
a$ bruit wait -synced -timeout=20s > /dev/null 2>&1 || true
a$ consul members | grep -c failed && curl -s localhost:8500/v1/bruit/ready && echo
2
{{"CutOff":true,"Synced":true}}
a$ curl -s localhost:8500/v1/status/leader && echo && {ask}?consistent && {ask}?stale
""
500
200
a$ ip route del blackhole 10.82.0.2
a$ {ask}?consistent
200
""")


@discovery()
def test_the_first_consistent_read_after_a_heal_is_not_old(lab: Any) -> None:
    server = "consul agent -server -data-dir=d -retry-interval=1s -retry-join=10.82.0.1 -retry-join=10.82.0.2"
    read = "curl -sf 'localhost:8500/v1/kv/db?consistent&raw'"
    Site(lab, lab.binaries["ours"]).play(f"""
a& {server}
b& {server}
c& {server}
a$ consul members | grep -c alive && consul kv put db old > /dev/null
3
a$ ip route add blackhole 10.82.0.2 && ip route add blackhole 10.82.0.3
b$ ip route add blackhole 10.82.0.1
c$ ip route add blackhole 10.82.0.1
a$ curl -s localhost:8500/v1/bruit/ready && echo
{{"CutOff":true,"Synced":true}}
b$ consul members | grep -c failed && consul kv put db new > /dev/null
1
c$ consul kv get db
new
b$ ip route flush type blackhole
a$ ip route flush type blackhole; consul join 10.82.0.2 > /dev/null & until {read} > first; do sleep 0.01; done
a$ cat first && echo
new
""")


@discovery(long=True)
def test_an_agent_that_is_no_seed_waits_until_its_name_leads_to_it_or_to_nobody(lab: Any) -> None:
    """The files stand for a name whose cached answer is the address of a host that is gone."""
    agent = "sh -c 'exec bruit agent -retry-join=file://$PWD/seeds -retry-interval=1s > log'"
    held = "grep -q 'is no seed itself' log || { sleep 10; false; }"
    Site(lab, lab.binaries["ours"]).play(f"""
a$ echo 10.82.0.77 > seeds
b$ echo 10.82.0.77 > seeds
a& {agent}
b& {agent}
a$ sleep 25
a$ {held}
b$ {held}
a$ bruit kv get color 2>&1 | grep -o 'is no seed itself'
is no seed itself
a$ echo 10.82.0.1 >> seeds && bruit wait -synced > /dev/null
b$ ! bruit wait -synced -timeout=1s > /dev/null 2>&1 && : > seeds
b$ bruit wait -synced -timeout=25s > /dev/null 2>&1 || true
b$ bruit wait -synced -timeout=25s > /dev/null
""")


@discovery()
def test_a_bound_server_whose_seed_is_its_own_name_on_loopback_founds(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play("""
a& consul agent -server -bootstrap-expect=1 -data-dir=d -bind=10.82.0.1 -retry-join=127.0.1.1
a$ bruit wait -synced -timeout=20s > /dev/null 2>&1 || true
a$ curl -s localhost:8500/v1/status/leader && echo
"10.82.0.1:8300"
""")
