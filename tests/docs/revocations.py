"""Follows the sections of reference/certificates.md that revoke web3 or free it again; see sections.py."""
from hosts import Lan
from manual import inline_code, section_blocks
from sections import follows, on_new_cluster

GUIDE = "operating/certificates.md"
PAGE = "reference/certificates.md"
IS_OUT = "bruit wait -node=web3 -status=left"
WARNINGS = "bruit doctor -format=json | grep -A 1 tls-outgoing"
IS_BACK = "bruit wait -node=web3 -timeout=2m"
READMISSION = "$(bruit revoke -list | grep -w readmitted | grep -Eo '[0-9a-f]{16}' | head -n 1)"

# What a company's authority would do. `intermediate NAME` makes NAME.pem, and certificates of it in the folder NAME.
AUTHORITY = r"""
intermediate() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj "/CN=$1" \
        -CA ca.pem -CAkey ca-key.pem -out "$1.pem" -keyout "$1-key.pem" \
        -addext basicConstraints=critical,CA:TRUE -addext keyUsage=keyCertSign,cRLSign
    bruit tls cert -out="$1" -ca-file="$1.pem" -ca-key-file="$1-key.pem" web1 web2 web3
}
crl() {      # crl [CERTIFICATE]: the intermediate's next CRL, which lists only that
    printf '[ca]\ndefault_ca=it\n[it]\ndatabase=index\ncrlnumber=number\ndefault_md=sha256\n' >ca.conf
    : >index
    [ -e number ] || echo 01 >number
    ca='openssl ca -config ca.conf -cert intermediate.pem -keyfile intermediate-key.pem'
    [ $# = 0 ] || $ca -revoke "$1"
    $ca -gencrl -crldays 7 -out revoked.crl
}
"""
INSTALL = """# on each host
install -m 600 "{0}/$(hostname).pem" /etc/bruit/member.pem
install -m 600 "{0}/$(hostname)-key.pem" /etc/bruit/member-key.pem
systemctl reload bruit
"""


def move_to_certificates(network: Lan) -> None:
    network.follow(*section_blocks(GUIDE, "Move a running cluster"))


def move_to_intermediate(network: Lan) -> None:
    move_to_certificates(network)
    network.follow(AUTHORITY + "intermediate intermediate", INSTALL.format("intermediate"))


@follows(PAGE, "Undo a revocation")
@on_new_cluster
def take_back(network: Lan, undo: str) -> None:
    """The block, and then the other lines of the table."""
    move_to_certificates(network)
    # web3 refuses writes once it knows of its revocation, so it writes while it is off the network.
    network.follow("# on web3\nip link set eth0 down; bruit kv put -ack=1 written meanwhile",
                   *section_blocks(GUIDE, "Revoke a member"), "# on web3\nip link set eth0 up",
                   undo, "bruit kv get written      # prints meanwhile")
    revoke = inline_code(PAGE, "bruit revoke web3")
    readmit = inline_code(PAGE, "bruit revoke -readmit").replace("NEW", "new/web3")
    free_keys = inline_code(PAGE, "bruit revoke -undo ID").replace("ID", READMISSION)
    network.follow(revoke, "bruit tls cert -out=new web3", readmit, free_keys, IS_BACK)
    network.follow(revoke, readmit, revoke, "bruit revoke -list      # prints web3  revoked")


@follows(PAGE, "Revoke without the CA's key")
@on_new_cluster
def revoke_as_administrator(network: Lan, make: str, revoke: str) -> None:
    move_to_certificates(network)
    network.follow(inline_code(PAGE, "openssl x509") + "      # prints Authority Key Identifier")
    network.follow(make, "mkdir alice; mv alice*.pem alice", "cd alice\n" + revoke, IS_OUT)


@follows(PAGE, "Revoke with an intermediate CA")
@on_new_cluster
def revoke_as_intermediate(network: Lan, trust: str, revoke: str) -> None:
    """Then the three steps that retire the intermediate."""
    move_to_intermediate(network)
    network.follow(trust, revoke, IS_OUT, AUTHORITY + "intermediate successor")
    network.hosts[2].kill_agent()
    for host in network.hosts[:2]:
        host.run(trust.replace("intermediate.pem", "intermediate.pem successor.pem") + INSTALL.format("successor"))
    network.follow("bruit doctor      # prints 0 from no. 2, 2 from no. 3: go on", f"{WARNINGS}      # prints web3",
                   revoke.replace("intermediate", "successor"), f"{WARNINGS} | wc -l      # prints 0")
    for host in network.hosts[:2]:
        host.run(trust.replace("intermediate", "successor"))
    network.follow("bruit revoke -list      # prints web3  revoked", "bruit wait -members=2")


@follows(PAGE, "Revoke with a CRL")
@on_new_cluster
def give_crl(network: Lan, give: str) -> None:
    """Then a newer CRL mends it."""
    move_to_intermediate(network)
    network.follow(AUTHORITY + "crl intermediate/web3.pem", give, IS_OUT)
    network.follow(AUTHORITY + "crl", give, "bruit revoke -list      # prints empty", IS_BACK)


@follows(PAGE, "Certificates of your own CA")
@on_new_cluster
def issue_with_other_tools(network: Lan) -> None:
    """OpenSSL's certificate is taken only with the page's extension."""
    move_to_certificates(network)
    host = network.hosts[0]
    issue = (inline_code(PAGE, "openssl req") + " -newkey rsa:2048 -nodes -subj /CN=web1 -CA ca.pem -CAkey ca-key.pem"
             " -addext subjectAltName=DNS:web1.bruit.internal -out own/web1.pem -keyout own/web1-key.pem ")
    host.run(f"mkdir own; {issue}\n" + INSTALL.format("own").replace("systemctl", "! systemctl"))
    host.run(issue + inline_code(PAGE, "-addext basicConstraints") + "\n" + INSTALL.format("own"))
    chain = inline_code(PAGE, "bruit tls cert -ca-file").replace("FILE", "intermediate.pem")
    network.follow(AUTHORITY + "intermediate intermediate",
                   chain.replace("KEY", "intermediate-key.pem").replace("NAME", "-out=chained web1 web2 web3"),
                   "grep -c BEGIN chained/web1.pem      # prints 2", INSTALL.format("chained"))
