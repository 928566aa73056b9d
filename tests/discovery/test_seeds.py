"""Seeds that are names in DNS."""
from typing import Any

from harness import discovery
from stories import Site


@discovery()
def test_the_target_of_an_srv_record_gets_no_search_domain(lab: Any) -> None:
    """`ns` is name server and seed. Its name, followed by the search domain, is a tag and a service elsewhere."""
    trap = 'service { name = "consul" id = "trap" tags = ["ns.node.dc1"] address = "10.82.0.99" }'
    seed = 'service { name = "seed" port = 8301 }'
    Site(lab, lab.binaries["ours"]).play(f"""
ns& consul agent -client=0.0.0.0 -dns-port=53 -hcl='{trap} {seed}'
box$ printf 'nameserver 10.82.0.1\\nsearch service.consul\\noptions ndots:9\\n' > resolv.conf
box$ mount --bind resolv.conf /etc/resolv.conf && getent hosts ns.node.dc1.consul | cut -d' ' -f1
10.82.0.99
box& sh -c 'mount --bind resolv.conf /etc/resolv.conf && exec consul agent -retry-join=srv://seed.service.consul.'
box$ consul members | cut -d' ' -f1
Node
box
ns
""")
