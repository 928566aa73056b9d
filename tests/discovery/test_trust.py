"""TLS between members: the start, refusals, renewal, and the moves to it and to another authority."""
import contextlib
import json
import re
import socket
import ssl
import threading
import time
from typing import Any

from certificates import openssl
from harness import SECONDS, becomes, discovery, folder, same, write_file
from stories import Site, real_consul
from support import random_key, until
from test_endings import dated
from trust import (PATTERN, Pair, Peer, Traffic, await_cluster, replace, s_client, settings_for, text_of,
                   trusting_cluster)

FLAGS = "-tls-name='{name}.bruit.internal' -tls-ca-file=../a/ca.pem"


@discovery()
def test_three_commands_lead_from_nothing_to_a_cluster(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play(f"""
a$ bruit tls ca >log
a$ bruit tls cert a b >log
a& bruit agent {FLAGS} -tls-cert-file=a.pem -tls-key-file=a-key.pem >log
b& bruit agent {FLAGS} -tls-cert-file=../a/b.pem -tls-key-file=../a/b-key.pem -retry-join=a >log
b$ bruit wait -members=2 >out && bruit kv put -ack=2 colour green >out && bruit doctor | grep tls
ok       tls      all 2 live members require it
a$ bruit kv get colour; echo; grep -c 'forgets all revocations at a restart' log
green
1
a$ bruit revoke b | grep -c 'Revoked the name b and the key\\|data directory: a$\\|HTTP and RPC tokens'
3
""")


@discovery()
def test_mistakes_end_the_start_with_a_sentence(lab: Any) -> None:
    root, other = Pair(lab), Pair(lab)
    good = {"node_name": "a", "bind": lab.block.address(0), "rpc_addr": lab.block.address(0) + ":7373",
            **settings_for(root, "a")}
    expired = root.issue("a", days=-1)
    for change, words in (({"tls_name": None}, "needs -tls-name"), ({"tls_key_file": None}, "needs -tls-key-file"),
                          ({"tls_name": "*.test"}, "neither \\* nor blanks"), ({"tls_mode": "on"}, "Unknown -tls-mode"),
                          ({"encrypt_key": random_key(16)}, "needs -tls-mode"),
                          ({"node_name": "b"}, "asks the member 'b' for {name}.test, and it has a.test"),
                          ({"tls_key_file": other.key}, "not that of our certificate"),
                          ({"tls_ca_file": other.certificate}, "none of the trusted authorities"),
                          ({"tls_cert_file": expired.certificate, "tls_key_file": expired.key}, "has expired")):
        path = write_file(lab, "settings.json", good | change)
        for argv in (["agent", "-config-file=" + path], ["validate", path]):
            code, out, error = lab.command("ours", *argv)
            assert code == 1 and re.search(words, out + error), (argv[0], change, code, out + error)
    same(lab.command("ours", "validate", write_file(lab, "settings.json", good))[0], 0)


@discovery()
def test_intermediates_other_kinds_of_keys_and_a_directory_of_authorities(lab: Any) -> None:
    root, spare = Pair(lab, key=("-newkey", "rsa:2048", "-nodes")), Pair(lab)
    middle, authorities = Pair(lab, root), folder(lab)
    replace(authorities + "/1.crt", text_of(spare.certificate).strip())
    replace(authorities + "/2.crt", text_of(root.certificate))
    alpha = Peer(lab, "alpha", [root], Pair(lab, middle).issue("alpha", key=("-newkey", "ed25519", "-nodes")))
    beta = Peer(lab, "beta", [], root.issue("beta", key=("-newkey", "rsa:2048", "-nodes")), alpha,
                tls_ca_file=authorities)
    gamma = Peer(lab, "gamma", [root], middle.issue("gamma"), alpha)
    await_cluster([alpha, beta, gamma])
    admin = Pair(lab, middle, "URI:urn:bruit:admin", key=("-newkey", "ed25519", "-nodes"))
    assert "only where -tls-ca-file lists it" in beta.revoke(admin, "gamma")["error"]
    replace(authorities + "/3.crt", text_of(middle.certificate))
    for peer in (alpha, beta):
        peer.trust(spare, root, middle)
        peer.reload()
    same(alpha.revoke(admin, "gamma")["confirmed"], 2)
    assert "revoked only by" not in alpha.says(0, "all trust the same 3 authorities", "doctor")


@discovery()
def test_tls_cert_appends_the_intermediates(lab: Any) -> None:
    root, out = Pair(lab), folder(lab)
    low = Pair(lab, Pair(lab, root))
    for name, listed in (("a", low.chain), ("b", text_of(root.certificate) + low.chain)):
        path = write_file(lab, "ca.pem", listed)
        text = lab.command("ours", "tls", "cert", "-ca-file=" + path, "-ca-key-file=" + low.key, "-out=" + out, name)[1]
        own = f"{out}/{name}.pem"
        same(text_of(own).partition("-----END CERTIFICATE-----\n")[2], low.chain)
        openssl("verify", "-CAfile", root.certificate, "-untrusted", own, own)
        assert "-tls-ca-file=" + path in text


@discovery()
def test_tls_cert_ends_a_certificate_with_the_first_authority_of_its_chain(lab: Any) -> None:
    root = Pair(lab, days=2)
    middle = Pair(lab, root, days=900)
    path = write_file(lab, "ca.pem", text_of(root.certificate) + middle.chain)
    words = ("-ca-file=" + path, "-ca-key-file=" + middle.key, "-out=" + folder(lab), "a")
    assert "valid for 2 days at most" in lab.command("ours", "tls", "cert", *words)[1]


@discovery()
def test_a_client_without_a_members_certificate_gets_nothing(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    assert "certificate required" in s_client(alpha)
    assert "protocol version" in s_client(alpha, "-tls1_2")
    web = Pair(lab, root, "DNS:web.example")
    assert "alpha" not in s_client(alpha, "-cert", web.certificate, "-key", web.key).replace("alpha.test", "")


@discovery({"authority": {"cause": "unknown authority"}, "name": {"cause": "wrong name"}, "key": {"cause": ""}})
def test_a_refused_newcomer_stays_unready_and_both_sides_say_why(lab: Any, cause: str) -> None:
    root, other = Pair(lab), Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    if not cause:
        beta = Peer(lab, "beta", [root], root.issue("beta"), alpha, tls_mode="off")
        until(lambda: "requires TLS" in beta.get("bruit/ready").json.get("Why", ""), SECONDS, "the reason")
        return
    own = other.issue("beta") if "authority" in cause else Pair(lab, root, "DNS:beta.web")
    beta = Peer(lab, "beta", [root, other], own, alpha, tls_name=PATTERN + ",{name}.web")
    for peer, finding in ((alpha, "tls-refusal"), (beta, "tls-shut-out")):
        peer.logs(cause)
        until(lambda: cause in peer.findings().get(finding, ""), SECONDS, peer.findings)  # noqa: B023
    assert cause in beta.get("bruit/ready").expect(503).json["Why"]
    beta.says(2, cause, "doctor")
    beta.show(root.issue("beta"))
    beta.reload()
    await_cluster([alpha, beta])


@discovery()
def test_doctor_lets_an_unused_gossip_key_go(lab: Any) -> None:
    root = Pair(lab)
    alpha = Peer(lab, "alpha", [root], root.issue("alpha"), tls_mode="require", encrypt_key=random_key(32))
    await_cluster([alpha, Peer(lab, "beta", [root], root.issue("beta"), alpha)])
    alpha.says(0, "the gossip key is not used", "doctor")


@discovery()
def test_an_expiry_is_announced_refused_and_mended_without_a_signal(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    beta = Peer(lab, "beta", [root], dated(root, root.issue("beta"), -336 * 86400, 29 * 86400), alpha)
    await_cluster([alpha, beta])
    assert re.search(r"Warning: beta \(in 2[89] days\): its certificate", alpha.says(0, "", "doctor"))
    same((list(alpha.findings()), list(beta.findings())), ([], ["tls-expiring"]))
    seconds = re.findall(r"^bruit_tls_certificate_seconds_left (.*)", beta.get("/metrics").text, re.MULTILINE)
    same(round(float(seconds[0]) / 86400), 29)

    request = openssl("x509", "-x509toreq", "-copy_extensions", "copy", "-ext", "subjectAltName", "-in",
                      beta.own.certificate, "-key", beta.own.key)
    end = time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + 4))
    brief = root.run_ca("-notext", "-enddate", end, "-in", "/dev/stdin", text=request)
    replace(beta.files + "/own.pem", brief.decode())
    beta.reload()
    for peer in (alpha, beta):
        peer.logs("no connection with .* certificate has expired")
    alpha.revoke(root, "-timeout=1ms", "nobody")       # a new datagram key, while the last link is still open
    becomes(alpha.alive, ["alpha"], 2 * SECONDS)
    assert "tls-expired" in beta.findings()
    assert "Allow TCP" not in beta.run("doctor")[1]
    beta.show(root.issue("beta"))
    until(lambda: int(beta.tls()["expires_in_seconds"]) > 86400, SECONDS, "the renewal")
    await_cluster([alpha, beta])


@discovery()
def test_a_root_lasts_as_long_as_its_extension_in_the_same_file(lab: Any) -> None:
    root, extended = Pair(lab, days=2), Pair(lab)
    openssl("x509", "-in", root.certificate, "-signkey", root.key, "-days", "7300", "-out", extended.certificate)
    alpha = Peer(lab, "alpha", [root], root.issue("alpha"))
    for number, (trusted, days) in enumerate((([root, extended], 90), ([extended, root], 90), ([root, Pair(lab)], 2))):
        alpha.trust(*trusted)
        alpha.reload()
        same(round(int(alpha.tls()["expires_in_seconds"]) / 86400), days)
        text = lab.command("ours", "tls", "cert", "-days=90", f"-ca-file={alpha.files}/ca.pem",
                           "-ca-key-file=" + root.key, "-out=" + alpha.files, f"web{number}")[1]
        assert f"valid for {days} days" in text, text


@discovery()
def test_doctor_warns_of_an_outdated_copy_of_another_members_root(lab: Any) -> None:
    one, other, unused = Pair(lab), Pair(lab), Pair(lab, days=2)
    outdated = one.again(one, days=2)
    alpha = Peer(lab, "alpha", [one, other, unused], one.issue("alpha"))
    await_cluster([alpha, beta := Peer(lab, "beta", [other, unused, outdated], other.issue("beta"), alpha)])
    alpha.says(0, "Warning: beta (authority no. 1): its certificate of that authority", "doctor")
    beta.says(0, "Warning: beta (authority no. 3): its certificate of that authority", "doctor")
    beta.trust(other, unused, outdated, one)
    beta.reload()
    assert "Warning" not in alpha.says(0, "", "doctor")


@discovery()
def test_a_chain_ends_at_the_first_listed_root(lab: Any) -> None:
    old, new = Pair(lab), Pair(lab)
    alpha = Peer(lab, "alpha", [old, new], new.again(old).issue("alpha"))
    alpha.says(0, "0 from no. 1, 1 from no. 2", "doctor")


@discovery()
def test_an_intermediate_lasts_as_long_as_the_listed_or_the_shown_certificate(lab: Any) -> None:
    root = Pair(lab)
    middle = Pair(lab, root)
    expired = middle.again(root, days=-1)
    alpha = Peer(lab, "alpha", [root, expired], root.issue("alpha"))
    Peer(lab, "beta", [root], middle.issue("beta")).says(0, "", "join", alpha.gossip_address)
    alpha.trust(root, middle)
    alpha.reload()
    Peer(lab, "gamma", [root, middle], expired.issue("gamma")).says(0, "", "join", alpha.gossip_address)


@discovery()
def test_bad_files_and_lost_settings_leave_the_old_ones(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    good = beta.own
    beta.show(root.issue("mallory", days=10))
    beta.says(1, "has the wrong name", "reload")
    assert "has the wrong name" in beta.findings()["tls-files"]
    assert "reload" not in beta.findings()      # it would outlast the look that takes mended files
    replace(beta.files + "/own.pem", text_of(good.certificate))
    until(lambda: "not that of our certificate" in beta.findings().get("tls-files", ""), SECONDS, beta.findings)
    replace(beta.files + "/settings.json", "{}")
    beta.says(1, "lower -tls-mode step by step", "reload")
    assert beta.findings()["reload"].startswith("TLS between members and settings that need a restart ('")
    gamma = Peer(lab, "gamma", [root], root.issue("gamma"), beta)
    await_cluster([alpha, beta, gamma])

    beta.show(root.issue("beta", days=50))
    replace(beta.files + "/settings.json", "{")
    beta.says(1, "settings.json", "reload")
    same((beta.tls()["mode"], round(int(beta.tls()["expires_in_seconds"]) / 86400)), ("require", 50))
    beta.reload()
    same(beta.findings(), {})
    lab.nobody_reported("failed")


@discovery()
def test_files_that_no_member_would_accept_are_refused(lab: Any) -> None:
    root, weak = Pair(lab), Pair(lab, key=("-newkey", "rsa:1024", "-nodes"))
    alpha = Peer(lab, "alpha", [root, weak], root.issue("alpha"))
    good, listed, stolen = alpha.own, root.issue("alpha"), Pair(lab, root, "DNS:alpha.test,DNS:beta.test")
    root.run_ca("-revoke", listed.certificate)
    alpha.revoke(root, "-crl=" + write_file(lab, "it.crl", root.run_ca("-gencrl").decode()))
    alpha.revoke(root, "-cert=" + stolen.certificate, "beta")
    odd = root.issue("alpha", key=("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:secp256k1", "-nodes"))
    cases = ((odd, "no TLS 1.3 handshake works"), (weak.issue("alpha"), "in our chain is too weak"),
             (listed, "has been revoked"), (stolen, "has been revoked"))
    for own, words in cases:
        alpha.show(own)
        alpha.says(1, words, "reload")
    await_cluster([alpha, Peer(lab, "gamma", [root], root.issue("gamma"), alpha)])
    alpha.kill()
    for own, words in cases[:2]:    # a start only warns of a revocation, whose undo it may have missed
        alpha.show(own)
        code, out, error = lab.command("ours", "agent", "-node=alpha", "-bind=" + alpha.gossip_address,
                                       "-rpc-addr=" + alpha.rpc_text, f"-config-file={alpha.files}/settings.json")
        assert code == 1 and words in out + error, out + error
    alpha.show(good)
    alpha.start()
    alpha.revoke(root, "-undo", "beta")
    alpha.kill()
    alpha.show(stolen)
    alpha.start()


@discovery()
def test_a_damaged_file_is_not_taken_in_part(lab: Any) -> None:
    root, other = Pair(lab), Pair(lab)
    alpha = Peer(lab, "alpha", [root, other], root.issue("alpha"))
    alpha.revoke(other, "beta")
    first, second = text_of(root.certificate), text_of(other.certificate)
    for damaged in (second[:-100], second[:10], second[10:], second[:40] + second[44:], second[:-100] + "\n" + second):
        replace(alpha.files + "/ca.pem", first + damaged)
        alpha.says(1, "the file of authorities is damaged", "reload")
    same(alpha.tls()["notes"], "1")
    replace(alpha.files + "/ca.pem", f"# a comment\n{first}---\n{text_of(alpha.own.key)}{second}the end")
    alpha.reload()
    replace(alpha.files + "/own.pem", text_of(alpha.own.certificate) + second[:-100])
    alpha.says(1, "the file of our certificate is damaged", "reload")


@discovery()
def test_nothing_that_counts_is_skipped_in_a_file(lab: Any) -> None:
    root, other, directory = Pair(lab), Pair(lab), folder(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    for name, more, words in (("ca", root.run_ca("-gencrl"), "has a CRL"),
                              ("ca", openssl("x509", "-in", other.certificate, "-trustout"), "TRUSTED"),
                              ("own", root.issue("alpha").chain.encode(), "a second one")):
        good = text_of(path := f"{alpha.files}/{name}.pem")
        replace(path, good + more.decode())
        alpha.says(1, words, "reload")
        replace(path, good)
    replace(directory + "/1.pem", text_of(root.certificate))
    openssl("x509", "-in", other.certificate, "-outform", "der", "-out", directory + "/2.crt")
    alpha.write_settings(tls_ca_file=directory)
    alpha.says(1, "2.crt is in DER", "reload")


@discovery()
def test_a_reload_does_not_open_a_cluster_that_requires_encryption(lab: Any) -> None:
    [alpha] = trusting_cluster(lab, Pair(lab), 1, require_encryption=True)
    for settings in ({}, {"encrypt_key": random_key(32)}):
        alpha.write_settings(tls_mode="send", **settings)
        alpha.says(1, "only after a restart" if settings else "first restart it with a gossip key", "reload")
        same(alpha.tls()["mode"], "require")


@discovery()
def test_lost_settings_do_not_open_the_cluster_at_a_start(lab: Any) -> None:
    [alpha] = trusting_cluster(lab, Pair(lab), 1)
    alpha.kill()
    bare = {"node_name": "alpha", "bind": alpha.gossip_address, "rpc_addr": alpha.rpc_text,
            "data_dir": alpha.settings["data_dir"]}
    code, out, error = lab.command("ours", "agent", "-config-file=" + write_file(lab, "bare.json", bare))
    assert code == 1 and "start once with -tls-mode=off" in out + error, out + error
    for settings in ({"tls_mode": "off"}, {}):
        replace(alpha.files + "/settings.json", json.dumps({"data_dir": bare["data_dir"], **settings}))
        alpha.start()
        same(alpha.tls(), {})
        alpha.kill()


@discovery()
def test_the_move_from_a_shared_key_and_back_loses_nothing(lab: Any) -> None:
    peers = trusting_cluster(lab, Pair(lab), 3, encrypt_key=random_key(32), tls_mode="off")
    traffic = Traffic(lab, peers)
    for mode, verdict in (("accept", "are at accept: go on with send"), ("send", "are at send: go on with require"),
                          ("require", "all 3 live members require it"), ("send", "are at send: go on"),
                          ("accept", "are at accept: go on"), ("off", "No faults found")):
        for peer in peers:
            peer.reload(tls_mode=mode)
            traffic.goes_on()
            if peer is peers[0] and mode != "off":
                peer.says(0, "do not go on yet", "doctor")
        peers[0].says(0, verdict, "doctor")
    traffic.expect_no_loss()


@discovery()
def test_doctor_advises_no_step_that_would_shut_a_member_out(lab: Any) -> None:
    root, other = Pair(lab), Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2, encrypt_key=random_key(32), tls_mode="accept")
    beta.show(Pair(lab, root, "DNS:beta.tset"))
    beta.reload(tls_name="{name}.tset")
    assert "beta ({name}.tset)" in alpha.says(0, "their tls_name differs: do not go on yet", "doctor")
    beta.says(0, "their tls_name differs: do not go on yet", "doctor")
    beta.trust(other)
    beta.show(other.issue("beta"))
    beta.reload(tls_name=PATTERN)
    alpha.says(0, "their authorities differ: do not go on yet", "doctor")
    beta.trust(root)
    beta.show(root.issue("beta"))
    beta.reload(tls_name="any.test," + PATTERN)
    alpha.reload(tls_name=PATTERN + ",Any.test")
    alpha.says(0, "go on with send", "doctor")
    alpha.reload(tls_name=PATTERN + ",spiffe://test/Prod/{name}")
    beta.reload(tls_name=PATTERN + ",spiffe://test/prod/{name}")
    alpha.says(0, "their tls_name differs: do not go on yet", "doctor")


@discovery()
def test_certificates_alone_do_not_split_a_running_cluster(lab: Any) -> None:
    alpha, _ = trusting_cluster(lab, Pair(lab), 2, tls_mode="off")
    alpha.write_settings(tls_mode=None)
    alpha.says(1, "Set it to accept", "reload")
    same(alpha.tls(), {})


@discovery()
def test_a_change_of_authority_loses_nothing(lab: Any) -> None:
    old, new = Pair(lab), Pair(lab)
    peers = trusting_cluster(lab, old, 3)
    traffic = Traffic(lab, peers)
    for change, midway, verdict in (
            (lambda peer: peer.trust(old, new), "not all members trust the same", "3 from no. 1, 0 from no. 2: go on"),
            (lambda peer: peer.show(new.issue(peer.name)), "1 from no. 2: do not go on", "3 from no. 2: go on"),
            (lambda peer: peer.trust(new), "not all members trust the same", "No faults found")):
        for peer in peers:
            change(peer)
            peer.reload()
            traffic.goes_on()
            if peer is peers[0]:
                peer.says(0, midway, "doctor")
        peers[0].says(0, verdict, "doctor")
    traffic.expect_no_loss()
    Peer(lab, "delta", [old, new], old.issue("delta"), peers[0]).logs("our certificate is from an unknown authority")


@discovery()
def test_an_intermediate_keeps_its_members_in_until_it_is_dropped_too(lab: Any) -> None:
    old, new = Pair(lab), Pair(lab)
    middle = Pair(lab, old)
    alpha = Peer(lab, "alpha", [old, middle, new], new.issue("alpha"))
    beta = Peer(lab, "beta", [old, middle, new], middle.issue("beta"), alpha)
    await_cluster([alpha, beta])
    alpha.trust(middle, new)
    alpha.reload()
    alpha.says(0, "", "join", beta.gossip_address)
    alpha.trust(new)
    alpha.reload()
    alpha.logs("an authority that we no longer trust")
    becomes(alpha.alive, ["alpha"], 2 * SECONDS)


@discovery({"dropped": {"is_dropped": True}, "expired": {"is_dropped": False}})
def test_a_member_that_needs_our_copy_of_its_intermediate_goes_with_that(lab: Any, is_dropped: bool) -> None:
    root = Pair(lab)
    middle = Pair(lab, root)
    bare = middle.issue("beta")
    replace(bare.certificate, bare.chain.removesuffix(middle.chain))
    alpha = Peer(lab, "alpha", [root, middle], middle.issue("alpha"))
    beta = Peer(lab, "beta", [root, middle], bare, alpha)
    gamma = Peer(lab, "gamma", [root, middle], middle.issue("gamma"), alpha)
    await_cluster([alpha, beta, gamma])
    for peer in (alpha, gamma):
        peer.trust(root, *([] if is_dropped else [middle.again(root, days=-1)]))
        peer.reload()
    alpha.logs("an authority that we no longer trust")
    becomes(alpha.alive, ["alpha", "gamma"], 2 * SECONDS)
    assert alpha.tls()["key_id"] != beta.tls()["key_id"]
    same(alpha.log_since(0, "EventMemberFailed: gamma"), [])


@discovery()
def test_a_member_that_new_files_bring_under_a_crl_loses_the_key(lab: Any) -> None:
    root = Pair(lab)
    listed = Pair(lab, root)
    middle = listed.again(root)
    bare = middle.issue("beta")
    replace(bare.certificate, bare.chain.removesuffix(middle.chain))
    alpha = Peer(lab, "alpha", [root, middle], root.issue("alpha"))
    root.run_ca("-revoke", listed.certificate)
    alpha.revoke(root, "-crl=" + write_file(lab, "it.crl", root.run_ca("-gencrl").decode()))
    beta = Peer(lab, "beta", [root, middle], bare, alpha)
    await_cluster([alpha, beta])
    until(lambda: alpha.tls()["key_id"] == beta.tls()["key_id"], SECONDS, "both have one key")
    alpha.trust(root, listed)
    alpha.reload()
    alpha.logs("it has been revoked")
    until(lambda: alpha.tls()["key_id"] != beta.tls()["key_id"], SECONDS, "alpha has a key of its own")


@discovery()
def test_a_flood_of_handshakes_fails_no_member(lab: Any) -> None:
    """The client only repeats one hello, so it can ask for more than the agent can answer."""
    root = Pair(lab)
    peers = trusting_cluster(lab, root, 3)
    traffic, is_over, sent = Traffic(lab, peers), threading.Event(), []
    hello = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), hello, server_hostname="a").do_handshake()

    def flood(first_bytes: bytes) -> None:
        held: list[socket.socket] = []
        while not is_over.wait(0 if len(sent) % 50 else 0.03):
            with contextlib.suppress(OSError):
                held.append(socket.create_connection((peers[0].address, peers[0].port), 1, (lab.block.address(9), 0)))
                held[-1].sendall(first_bytes)
                sent.append(1)
            if len(held) > 400:
                held.pop(0).close()

    thread = threading.Thread(target=flood, args=(hello.read(),), daemon=True)
    thread.start()
    lab.cleanup.callback(is_over.set)
    until(lambda: "STREAMS_FULL" in peers[0].rpc().call("stats", has_answer=True).get("dropped", {}), SECONDS,
          "the agent turns connections away")
    peers[1].show(root.issue("beta"))       # members must get through with new connections
    peers[1].reload()
    goal = len(sent) + 5000
    until(lambda: len(sent) > goal, SECONDS, "the flood")
    is_over.set()
    traffic.expect_no_loss()


@discovery({"ours": {"is_real": False}, "1.7.3": {"is_real": True}}, long=["1.7.3"])
def test_consuls_files_need_a_key_of_their_own(lab: Any, is_real: bool) -> None:
    files = ("-hcl='ca_file=\"../a/consul-agent-ca.pem\" cert_file=\"../a/dc1-{0}-consul-0.pem\" "
             "key_file=\"../a/dc1-{0}-consul-0-key.pem\" verify_incoming=true verify_outgoing=true'")
    agent = "bruit consul agent -data-dir=data -retry-join=a -config-dir=. "
    Site(lab, real_consul() if is_real else lab.binaries["ours"]).play(f"""
a$ consul tls ca create >log && for kind in server client cli; do consul tls cert create -$kind >log; done
a$ echo 'encrypt="{random_key(32)}"' | tee key.hcl >../b/key.hcl
a$ {agent} {files.format("server")} | grep -c 'needs a tls_mode'; echo 'tls_mode="off"' | tee tls.hcl >../b/tls.hcl
1
a& {agent} -server {files.format("server")} >log
b& {agent} {files.format("client")} >log
a$ bruit wait -members=2 >out; bruit doctor | grep -c 'ok  *tls'; bruit doctor | grep -c 'Until tls_mode is require'
0
1
a$ echo 'tls_mode="accept"' | tee tls.hcl >../b/tls.hcl; bruit reload >out 2>&1
b$ bruit reload >out 2>&1; bruit doctor | grep -o 'go on with.*'
go on with send
a$ echo 'tls_mode="send"' | tee tls.hcl >../b/tls.hcl; bruit reload >out 2>&1
b$ bruit reload >out 2>&1; bruit doctor | grep -o 'go on with.*'
go on with require
a$ echo 'tls_mode="require"' | tee tls.hcl >../b/tls.hcl; bruit reload >out 2>&1
b$ bruit reload >out 2>&1; bruit doctor | grep 'tls\\|Warning'
ok       tls      all 2 live members require it
c$ {agent} {files.format("cli")} -hcl='tls_mode="require"' | grep -c 'cert_file.*cli-consul'
1
c$ {agent} -hcl='tls_mode="require"' | grep -c 'needs a ca_file, a cert_file and a key_file'
1
a$ bruit revoke -signer=consul-agent-ca.pem b | grep -c 'Revoked the name b and the key\\|^1 of 1 live'
2
c& {agent} {files.format("client")} -hcl='tls_mode="require"' >log
c$ grep -m1 -o 'this member has been revoked' log
this member has been revoked
""")
