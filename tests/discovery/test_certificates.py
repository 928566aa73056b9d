"""`bruit tls` and `consul tls`. OpenSSL's own command judges the files."""
from typing import Any

from harness import discovery
from stories import Site, real_consul

NAMES = "names() { openssl x509 -in $1 -noout -ext ${2:-subjectAltName} | sed '1d; s/^ *//'; }"


@discovery()
def test_an_authority_members_and_an_administrator(lab: Any) -> None:
    verify = "openssl verify -x509_strict -CAfile ca.pem -purpose"
    Site(lab, lab.binaries["ours"]).play(f"""
a$ bruit tls cert web 2>&1 | grep -o 'run "bruit tls ca" first'
run "bruit tls ca" first
a$ umask 0; bruit tls ca | tail -1; bruit tls cert web db.eu | grep -c Wrote; bruit tls cert -admin alice | head -1
  bruit tls cert NAME...
2
Wrote alice.pem and alice-key.pem, valid for 365 days.
a$ stat -c '%a %n' ca* web*
600 ca-key.pem
644 ca.pem
600 web-key.pem
644 web.pem
a$ {verify} sslserver web.pem && {verify} sslclient web.pem alice.pem && ! {verify} sslserver alice.pem >log 2>&1
web.pem: OK
web.pem: OK
alice.pem: OK
a$ {NAMES}; names db.eu.pem; names alice.pem; openssl pkey -in web-key.pem -noout -text | grep NIST
DNS:db.eu.bruit.internal
URI:urn:bruit:admin
NIST CURVE: P-256
a$ cksum *.pem >sums; bruit tls ca 2>&1; rm db.eu.pem; bruit tls cert new db.eu 2>&1; cksum *.pem | diff - sums | wc -l
Error: ca.pem already exists, and no key is ever replaced: choose another directory with -out
Error: db.eu-key.pem already exists, and no key is ever replaced: choose another directory with -out
2
a$ for name in x,URI:urn:bruit:admin ../x '*.x' 'x -days=0'; do bruit tls cert -out=o $name 2>&1; done | grep -c Error
4
a$ ls o; bruit tls ca -days=2 -out=two >log && cat two/ca.pem >>ca.pem
a$ bruit tls cert -ca-key-file=two/ca-key.pem -out=two web | head -1 && openssl verify -CAfile two/ca.pem two/web.pem
Wrote two/web.pem and two/web-key.pem, valid for 2 days at most, because an authority of its chain expires then.
two/web.pem: OK
a$ bruit tls cert -ca-file=web.pem -ca-key-file=web-key.pem x 2>&1 || true
Error: web.pem has no authority with the key in web-key.pem
""")


@discovery({"bruit": {}, "consul": {"is_real": True}}, long=["consul"])
def test_the_commands_under_the_names_of_consul(lab: Any, is_real: bool = False) -> None:
    more = "-additional-dnsname=a.b -additional-ipaddress=10.0.0.1"
    Site(lab, real_consul() if is_real else lab.binaries["ours"]).play(f"""
a$ consul tls ca create; consul tls ca create 2>&1 || consul tls cert create 2>&1 || true
==> Saved consul-agent-ca.pem
==> Saved consul-agent-ca-key.pem
consul-agent-ca.pem already exists.
Please provide either -server, -client, or -cli
a$ consul tls cert create -client
==> Using consul-agent-ca.pem and consul-agent-ca-key.pem
==> Saved dc1-client-consul-0.pem
==> Saved dc1-client-consul-0-key.pem
a$ for words in '-server {more}' -server '-cli -dc=eu'; do consul tls cert create $words | tail -1; done
==> Saved dc1-server-consul-0-key.pem
==> Saved dc1-server-consul-1-key.pem
==> Saved eu-cli-consul-0-key.pem
a$ {NAMES}; for file in *-0.pem; do openssl verify -CAfile consul-agent-ca.pem $file >log && names $file; done
DNS:client.dc1.consul, DNS:localhost, IP Address:127.0.0.1
DNS:a.b, DNS:server.dc1.consul, DNS:localhost, IP Address:10.0.0.1, IP Address:127.0.0.1
DNS:cli.eu.consul, DNS:localhost
a$ consul tls ca create -name-constraint -domain=x -additional-name-constraint=y >log
a$ {NAMES}; names x-agent-ca.pem nameConstraints
Permitted:
DNS:y
DNS:x
DNS:localhost
""")
