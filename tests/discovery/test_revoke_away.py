"""`bruit revoke` with members that it cannot ask, and keys that nobody remembers."""
import signal
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from certificates import openssl
from harness import becomes, discovery, same, write_file
from trust import Pair, Peer, await_cluster, replace, text_of, trusting_cluster


def states(peer: Peer) -> list[str]:
    return sorted(line.split()[1] for line in peer.says(0, "", "revoke", "-list").splitlines()[1:])


@discovery()
def test_a_repeat_outlasts_the_undo_of_a_member_that_the_agent_does_not_list(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    alpha.revoke(root, "gamma")
    beta.says(0, "", "leave")
    alpha.revoke(root, "-undo", "gamma")
    beta.kill()
    beta.write_settings(retry_join=[])
    beta.start()
    same(list(beta.members()), ["beta"])
    beta.revoke(root, "gamma")
    beta.says(0, "", "join", alpha.gossip_address)
    for peer in (alpha, beta):
        becomes(lambda: states(peer), ["revoked", "undone"])  # noqa: B023


@discovery()
def test_repeats_replace_each_other_in_whatever_order_the_keys_are_found(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    flags = ["-cert=" + root.issue("beta").certificate for _ in range(3)]
    same(len({alpha.revoke(root, flag, "beta")["id"] for flag in flags * 2}), 6)
    same(alpha.tls()["notes"], "3")     # with one key, with two, and with all


@discovery()
def test_silence_before_a_revocation_is_waited_for_or_told(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    def queries() -> int:
        return int(alpha.rpc().call("stats", has_answer=True)["serf"]["query_time"])
    beta.pause()
    with ThreadPoolExecutor() as pool:
        before, revoking = queries(), pool.submit(alpha.revoke, root, "gamma")
        becomes(lambda: queries() >= before + 2, True)
        beta.resume()
        same(revoking.result()["silent"], [])
    beta.pause()
    same(alpha.revoke(root, "-timeout=1ms", "gamma")["silent"], ["beta"])


@discovery()
def test_a_member_that_is_leaving_is_listed(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    beta.pause()
    alpha.says(0, "", "force-leave", "beta")
    same(alpha.revoke(root, "-timeout=1ms", "gamma")["left"], ["beta"])


@discovery()
def test_a_member_that_has_missed_an_undo_of_its_seed_is_told_to_join_another(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta, gamma = trusting_cluster(lab, root, 3)
    beta.revoke(root, "alpha")
    gamma.says(0, "", "leave")
    alpha.kill()
    beta.says(2, '"bruit join" it to another member', "revoke", "-signer=" + root.certificate, "-undo", "alpha")
    alpha.start()
    alpha.says(0, "", "join", beta.gossip_address)
    gamma.kill()
    gamma.start()
    gamma.logs("it has been revoked")
    gamma.says(2, "`bruit join` this agent to another member", "doctor")
    gamma.says(0, "", "join", beta.gossip_address)
    gamma.says(0, "", "join", alpha.gossip_address)


def dated(root: Pair, name: str, start: str, end: str = "") -> Pair:
    pair = root.issue(name)
    request = openssl("x509", "-x509toreq", "-copy_extensions", "copy", "-ext", "subjectAltName", "-in",
                      pair.certificate, "-key", pair.key)
    words = ("-in", "/dev/stdin", "-notext", "-startdate", start, *(("-enddate", end) if end else ("-days", "90")))
    replace(pair.certificate, root.run_ca(*words, text=request).decode())
    return pair


@discovery()
def test_a_readmitted_name_admits_later_certificates_but_no_older_one(lab: Any) -> None:
    """No member has seen the key of `forgotten`, so no note bans it."""
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    forgotten, stolen, new = (dated(root, "beta", f"2020010100000{second}Z") for second in (0, 0, 1))
    alpha.revoke(root, "-cert=" + stolen.certificate, "beta")
    alpha.says(1, "needs the new certificate", "revoke", "-readmit", "beta")
    for wrong, why in ((stolen, "its key is banned"), (dated(root, "beta", "20490101000000Z"), "not valid yet"),
                       (alpha.own, "no certificate of beta")):
        assert why in alpha.revoke(root, "-readmit", "-cert=" + wrong.certificate, "beta")["error"]
    alpha.revoke(root, "-readmit", "-cert=" + new.certificate, "beta")
    alpha.kill()
    alpha.start()
    beta = Peer(lab, "beta", [root], forgotten)
    beta.says(1, "this member has been revoked", "join", alpha.gossip_address)
    alpha.says(1, "it has been revoked", "join", beta.gossip_address)
    for own in (new, root.issue("beta")):
        beta.show(own)
        beta.reload()
        beta.says(0, "", "join", alpha.gossip_address)
    beta.show(forgotten)
    beta.says(1, "older than the one with which our name was readmitted", "reload")
    beta.kill()
    beta.start()
    beta.logs("older than the one with which our name was readmitted")
    beta.says(1, "this member has been revoked", "join", alpha.gossip_address)
    Peer(lab, "gamma", [root], dated(root, "gamma", "20190101000000Z")).says(0, "", "join", alpha.gossip_address)


@discovery({"reload": {"restarts": False}, "start": {"restarts": True}})
def test_a_member_that_knows_its_ban_but_not_the_undo_takes_new_files(lab: Any, restarts: bool) -> None:
    old, new = Pair(lab), Pair(lab)
    alpha, beta = trusting_cluster(lab, old, 2)
    alpha.revoke(old, "beta")
    beta.kill()
    alpha.trust(old, new)
    alpha.reload()
    alpha.revoke(new, "-undo", "beta")
    beta.start()
    becomes(lambda: beta.tls()["notes"], "1")
    if restarts:
        beta.stop(signal.SIGTERM)
    beta.trust(old, new)
    (beta.start if restarts else beta.reload)()
    becomes(lambda: beta.tls()["notes"], "2")
    await_cluster([alpha, beta])


@discovery({case: {"case": case} for case in ("undo", "readmit", "later")})
def test_a_lift_is_not_confirmed_where_a_note_of_a_dropped_authority_overrules_it(lab: Any, case: str) -> None:
    old, new = Pair(lab), Pair(lab)
    alpha = Peer(lab, "alpha", [old, new], new.issue("alpha"))
    await_cluster([alpha, Peer(lab, "beta", [old, new], new.issue("beta"), alpha)])
    stolen, first = new.issue("gamma"), dated(new, "gamma", "20200101000000Z")
    alpha.revoke(old, "-cert=" + stolen.certificate, "gamma")
    if case == "later":
        alpha.revoke(old, "-readmit", "-cert=" + new.issue("gamma").certificate, "gamma")
    alpha.trust(new)
    alpha.reload()
    alpha.revoke(new, "-cert=" + stolen.certificate, "gamma")
    words = ["-undo"] if case == "undo" else ["-readmit", "-cert=" + first.certificate]
    alpha.says(2, "Not in force on: beta", "revoke", "-signer=" + new.certificate, *words, "gamma")


@discovery()
def test_an_undo_that_was_not_confirmed_can_be_repeated(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    first, second = ("-cert=" + root.issue("gamma").certificate for _ in range(2))
    alpha.revoke(root, first, "gamma")
    alpha.revoke(root, "-readmit", second, "gamma")
    ban = alpha.revoke(root, second, "gamma")["id"]
    beta.pause()
    alpha.says(2, "Not confirmed", "revoke", "-signer=" + root.certificate, "-timeout=500ms", "-undo", "gamma")
    beta.resume()
    await_cluster([alpha, beta])
    for name in ("gamma", ban):
        alpha.says(0, "2 of 2", "revoke", "-signer=" + root.certificate, "-undo", name)


@discovery()
def test_a_repeat_goes_beyond_an_undone_one_of_another_authority(lab: Any) -> None:
    old, new = Pair(lab), Pair(lab)
    alpha = Peer(lab, "alpha", [old, new], new.issue("alpha"))
    stolen = "-cert=" + new.issue("gamma").certificate
    alpha.revoke(old, stolen, "gamma")
    for _ in range(8):  # a count is raised by a random step, which may pass the undone one by chance
        alpha.revoke(new, "-undo", alpha.revoke(new, stolen, "gamma")["id"])


@discovery()
def test_a_readmission_outlasts_a_repeat_that_has_missed_it_and_the_undo_of_that(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    stolen = root.issue("gamma")
    keys = alpha.revoke(root, "-cert=" + stolen.certificate, "gamma")["keys"]
    beta.kill()
    alpha.revoke(root, "-timeout=1ms", "gamma")
    alpha.pause()
    beta.start()
    beta.revoke(root, "-timeout=1ms", "-readmit", "-cert=" + root.issue("gamma").certificate, "gamma")
    alpha.resume()
    becomes(lambda: states(alpha), ["readmitted", "revoked"])
    await_cluster([alpha, beta])
    result = alpha.revoke(root, "-undo", "gamma")
    same((result["complete"], result["freed"], [ban["key"] for ban in result["still_banned"]]), (True, [], keys))
    Peer(lab, "gamma", [root], stolen).says(1, "this member has been revoked", "join", alpha.gossip_address)


@discovery()
def test_a_note_that_only_a_minority_has_is_no_success(lab: Any) -> None:
    root = Pair(lab)
    alpha, _, gamma, delta = trusting_cluster(lab, root, 4)
    gamma.kill()
    delta.kill()
    becomes(alpha.alive, ["alpha", "beta"])
    alpha.says(2, "No majority has it", "revoke", "-signer=" + root.certificate,
               "-cert=" + root.issue("epsilon").certificate, "epsilon")


@discovery()
def test_an_agent_that_is_not_synced_speaks_for_no_cluster(lab: Any) -> None:
    """Two members with empty directories find each other, but not their other seed."""
    root = Pair(lab)
    seed = Peer(lab, "gamma", [root], root.issue("gamma"), tls_mode="accept")
    seed.pause()
    alpha = Peer(lab, "alpha", [root], root.issue("alpha"), seed, wait=False, tls_mode="accept")
    becomes(lambda: alpha.run("info")[0], 0)
    beta = Peer(lab, "beta", [root], root.issue("beta"), seed, wait=False, tls_mode="accept")
    becomes(lambda: beta.run("join", alpha.gossip_address)[0], 0)
    becomes(alpha.alive, ["alpha", "beta"])
    text = alpha.run("doctor")[1]
    assert "may not know all members: do not go on yet" in text, text
    result = alpha.revoke(root, "-cert=" + seed.own.certificate, "gamma")
    same((result["confirmed"], result["alone"]), (2, True))


@discovery()
def test_a_name_is_not_called_free_for_a_certificate_that_stays_out(lab: Any) -> None:
    root, foreign = Pair(lab), Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    alpha.revoke(root, "-cert=" + root.issue("beta").certificate, "beta")
    second = dated(root, "beta", "20200102000000Z")
    alpha.revoke(root, "-readmit", "-cert=" + second.certificate, "beta")
    alpha.revoke(root, "-cert=" + second.certificate, "beta")
    older, expired = dated(root, "beta", "20200101000000Z"), dated(root, "beta", "20200103000000Z", "20200104000000Z")
    for wrong, why in ((older, "valid from 2020-01-02 00:00:00 UTC or later"), (expired, "has expired"),
                       (foreign.issue("beta"), "not from the authority")):
        assert why in alpha.revoke(root, "-readmit", "-cert=" + wrong.certificate, "beta").get("error", ""), why
    mixed = write_file(lab, "mixed.pem", text_of(foreign.issue("beta").certificate) + text_of(root.certificate))
    assert "not from the authority" in alpha.revoke(root, "-readmit", "-cert=" + mixed, "beta").get("error", "")
    admin = Pair(lab, root, "URI:urn:bruit:admin")
    alpha.says(2, "cannot tell whether", "revoke", "-signer=" + admin.certificate, "-readmit",
               "-cert=" + foreign.issue("beta").certificate, "beta")
    for words in ((), ("-cert=" + admin.certificate,)):
        assert "only a new CA" in alpha.run("revoke", "-signer=" + root.certificate, *words, "alice")[1]
    alpha.show(Pair(lab, root, "DNS:alpha.other"))
    alpha.reload(tls_name="{name}.other")
    same(states(alpha), ["lapsed", "lapsed-readmission", "lapsed-readmission", "replaced", "replaced"])


@discovery()
def test_the_key_of_a_member_that_is_down_is_not_banned_for_another_name(lab: Any) -> None:
    root = Pair(lab)
    alpha = Peer(lab, "alpha", [root], root.issue("any"), tls_name="any.test")
    beta = Peer(lab, "beta", [root], root.issue("any"), alpha, tls_name="any.test")
    await_cluster([alpha, beta])
    beta.kill()
    words = ("revoke", "-signer=" + root.certificate, "-timeout=1ms")
    text = alpha.says(2, "seen under other names", *words, "-cert=" + beta.own.certificate, "gamma")
    assert "and the key" not in text, text
    alpha.says(2, "shut out too if it has a banned key", *words, "-cert=" + root.issue("any").certificate, "delta")


@discovery()
def test_a_readmission_takes_the_certificate_of_another_member_only_with_shared(lab: Any) -> None:
    root = Pair(lab)
    alpha = Peer(lab, "alpha", [root], root.issue("any"), tls_name="any.test")
    beta = Peer(lab, "beta", [root], root.issue("any"), alpha, tls_name="any.test")
    await_cluster([alpha, beta])
    alpha.revoke(root, "-cert=" + root.issue("any").certificate, "gamma")
    words = ("-readmit", "-cert=" + beta.own.certificate, "gamma")
    assert "that of the member beta" in alpha.revoke(root, *words).get("error", "")
    same(states(alpha), ["revoked"])
    alpha.revoke(root, "-shared", *words)
    same(states(alpha), ["readmitted", "replaced"])


@discovery()
def test_a_shared_key_that_is_banned_already_is_not_called_free(lab: Any) -> None:
    root = Pair(lab)
    alpha, shared = Peer(lab, "alpha", [root], root.issue("any"), tls_name="any.test"), root.issue("any")
    beta, gamma = (Peer(lab, name, [root], shared, alpha, tls_name="any.test") for name in ("beta", "gamma"))
    await_cluster([alpha, beta, gamma])
    gamma.show(root.issue("any"))
    gamma.reload()
    alpha.revoke(root, "-shared", "beta")
    await_cluster([alpha, gamma])
    assert "not banned" not in alpha.run("revoke", "-signer=" + root.certificate, "gamma")[1]


@discovery()
def test_members_tell_that_a_certificate_is_also_an_administrators(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    beta = Peer(lab, "beta", [root], Pair(lab, root, "DNS:beta.test,URI:urn:bruit:admin"), alpha)
    await_cluster([alpha, beta])
    alpha.says(2, "also an administrator's", "revoke", "-signer=" + root.certificate, "beta")


@discovery()
def test_other_capitals_readmit_no_key_of_the_old_host(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    alpha.revoke(root, "-cert=" + root.issue("beta").certificate, "BETA")
    result = alpha.revoke(root, "-readmit", "-cert=" + beta.own.certificate, "Beta")
    assert "members have seen" in result.get("error", ""), result


@discovery()
def test_a_readmission_does_not_shut_out_the_asked_agent(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    first = "-cert=" + dated(root, "beta", "20200102000000Z").certificate
    alpha.revoke(root, "-cert=" + root.issue("beta").certificate, "beta")
    alpha.revoke(root, "-readmit", first, "beta")
    beta = Peer(lab, "beta", [root], dated(root, "beta", "20200103000000Z"), alpha)
    await_cluster([alpha, beta])
    becomes(lambda: states(beta), ["readmitted", "replaced"])
    newer = "-cert=" + root.issue("beta").certificate
    assert "itself" in beta.revoke(root, "-timeout=1ms", "-readmit", newer, "beta").get("error", "")
    same(beta.revoke(root, "-readmit", first, "beta")["complete"], True)


@discovery()
def test_more_revocations_end_than_one_note_can_list(lab: Any) -> None:
    """A large certificate of the signer leaves room for few IDs, so twenty notes do what would take 245."""
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    admin = Pair(lab, root, "URI:urn:bruit:admin,URI:urn:" + "x" * 7000)
    for _ in range(20):
        alpha.revoke(root, "-timeout=1ms", "-cert=" + root.issue("beta").certificate, "beta")
    assert "without -out" in alpha.revoke(admin, "-undo", "-out=" + admin.certificate + ".note", "beta")["error"]
    same(len(alpha.revoke(admin, "-undo", "beta")["freed"]), 20)
    same(states(alpha), ["undone"] * 20)


@discovery()
def test_an_order_that_is_overruled_during_its_wait_is_incomplete(lab: Any) -> None:
    """A paused member keeps the command waiting, while the opposite order is given."""
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    old, new = ("-cert=" + root.issue("gamma").certificate for _ in range(2))
    crl = "-crl=" + write_file(lab, "empty.crl", root.run_ca("-gencrl").decode())

    def overrule(words: list[str], opposite: list[str]) -> None:
        beta.kill()     # a new process: the suspicion from the last pause would run out during this one
        beta.start()
        await_cluster([alpha, beta])
        before = alpha.run("revoke", "-list")[1]
        beta.pause()
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(alpha.revoke, root, *words)
            becomes(lambda: alpha.run("revoke", "-list")[1] != before, True)
            first_id = alpha.run("revoke", "-list")[1].splitlines()[1].split()[2]
            alpha.revoke(root, "-timeout=1ms", *(opposite or ["-undo", first_id]))
            beta.resume()
            same([waiting.result().get(key) for key in ("complete", "overruled")], [False, True])

    overrule([crl], [])
    overrule([old, "gamma"], ["-undo", "gamma"])
    alpha.revoke(root, old, "gamma")
    overrule(["-undo", "gamma"], [old, "gamma"])
    overrule(["-readmit", new, "gamma"], [old, "gamma"])


@discovery()
def test_an_undo_by_id_tells_that_the_name_stays_banned(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    first = alpha.revoke(root, "gamma")["id"]
    beta.revoke(root, "gamma")
    alpha.says(2, "another note bans the name", "revoke", "-signer=" + root.certificate, "-undo", first)


@discovery()
def test_a_readmitted_member_confirms_later_lifts_of_its_name(lab: Any) -> None:
    root = Pair(lab)
    alpha, _ = trusting_cluster(lab, root, 2)
    alpha.revoke(root, "-cert=" + root.issue("gamma").certificate, "gamma")
    new = root.issue("gamma")
    readmit = ("-readmit", "-cert=" + new.certificate, "gamma")
    first = alpha.revoke(root, *readmit)["id"]
    Peer(lab, "gamma", [root], new, alpha)
    becomes(alpha.alive, ["alpha", "beta", "gamma"])
    same([alpha.revoke(root, *words)["confirmed"] for words in (readmit, ("-undo", first))], [3, 3])


@discovery()
def test_a_member_with_another_pattern_confirms_only_what_holds_there(lab: Any) -> None:
    root = Pair(lab)
    own, other, old, new = (Pair(lab, root, f"DNS:{name}.test,DNS:{name}.next")
                            for name in ("alpha", "beta", "gamma", "gamma"))
    alpha = Peer(lab, "alpha", [root], own)
    beta = Peer(lab, "beta", [root], other, alpha, tls_name="{name}.next")
    await_cluster([alpha, beta])
    for words in (["-cert=" + old.certificate], ["-readmit", "-cert=" + new.certificate]):
        result = alpha.revoke(root, *words, "gamma")
        same([result.get(key) for key in ("confirmed", "not_in_force", "complete")], [1, ["beta"], False])
        result = beta.revoke(root, *words, "gamma")
        same((result["confirmed"], result["complete"]), (2, True))


@discovery()
def test_the_mode_of_an_absent_member_is_not_taken_for_require(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    beta.says(0, "", "leave")
    becomes(alpha.alive, ["alpha"])
    assert "require it, but beta cannot be asked" in alpha.run("doctor")[1]
    alpha.says(2, "each absent member has -tls-mode=require", "revoke", "-signer=" + root.certificate, "gamma")


@discovery()
def test_the_ban_of_an_old_certificate_tells_that_it_hits_the_new_host_and_can_be_undone(lab: Any) -> None:
    root = Pair(lab)
    alpha, _ = trusting_cluster(lab, root, 2)
    signer, old = "-signer=" + root.certificate, "-cert=" + dated(root, "gamma", "20200101000000Z").certificate
    alpha.revoke(root, old, "gamma")
    alpha.revoke(root, "-readmit", "-cert=" + root.issue("gamma").certificate, "gamma")
    alpha.says(0, "whose new host is now out too", "revoke", signer, old, "gamma")
    alpha.says(0, "Another note still bans the key", "revoke", signer, "-undo", "gamma")
    both = "-cert=" + Pair(lab, root, "DNS:gamma.test,DNS:delta.test").certificate
    for name in ("delta", "gamma"):
        alpha.revoke(root, both, name)
    alpha.says(2, "Another note still bans the key", "revoke", signer, "-undo", "gamma")


@discovery({"running": {"is_paused": False}, "failed": {"is_paused": True}})
def test_heartbeats_do_not_bring_back_a_member_that_is_revoked_at_accept(lab: Any, is_paused: bool) -> None:
    root = Pair(lab)
    alpha, _, gamma = trusting_cluster(lab, root, 3, detector="heartbeat", tls_mode="accept")
    if is_paused:
        gamma.pause()
        becomes(alpha.alive, ["alpha", "beta"])
    alpha.revoke(root, "-cert=" + gamma.own.certificate, "gamma")
    if is_paused:
        gamma.resume()
    becomes(lambda: b'"revoked"' in alpha.get("agent/metrics?format=prometheus").body.lower(), True)
    same(alpha.alive(), ["alpha", "beta"])
    alpha.revoke(root, "-undo", "gamma")
    becomes(alpha.alive, ["alpha", "beta", "gamma"])


@discovery()
def test_a_join_at_accept_brings_a_missed_undo(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2, tls_mode="accept")
    alpha.revoke(root, "-cert=" + root.issue("gamma").certificate, "gamma")
    becomes(lambda: states(beta), ["revoked"])
    beta.kill()
    alpha.revoke(root, "-timeout=1s", "-undo", "gamma")
    becomes(alpha.alive, ["alpha"])
    beta.start(join=alpha)
    becomes(lambda: "undone" in states(beta), True)


@discovery({"swim": {"detector": "swim"}, "heartbeat": {"detector": "heartbeat"}})
def test_a_join_at_accept_brings_the_first_note(lab: Any, detector: str) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1, tls_mode="accept", detector=detector)
    alpha.revoke(root, "-cert=" + root.issue("gamma").certificate, "gamma")
    beta = Peer(lab, "beta", [root], root.issue("beta"), alpha, tls_mode="accept", detector=detector)
    becomes(lambda: states(beta), ["revoked"])


@discovery()
def test_a_datagram_under_a_dropped_key_is_no_wrong_gossip_key_after_the_way_back(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    alpha.revoke(root, "beta")
    alpha.logs("Dropped a packet")
    beta.kill()
    for mode in ("send", "accept", "off"):
        alpha.reload(tls_mode=mode)
    assert "no installed key" not in alpha.run("doctor")[1]
