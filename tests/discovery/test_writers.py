"""A key names the member that wrote it."""
import json
import signal

from harness import Node, becomes, discovery, folder, same


@discovery()
def test_a_key_names_its_writer_after_that_has_gone_and_the_agent_has_restarted(lab):
    def writers():
        return [entry.get("WriterName") for entry in alpha.read("bruit/key/app/url")["Entries"]]

    def bruit(*words):
        code, out, error = lab.command("ours", *words[:-1], "-rpc-addr=" + alpha.rpc_text, words[-1])
        assert code == 0, error
        return out
    alpha = Node(lab, flags=["-data-dir=" + folder(lab)])
    deploy = Node(lab, "deploy", join=alpha)
    lab.meet()
    deploy.put("kv/app/url", "wrong-host")
    same(writers(), ["deploy"])  # a plain write returns when the other member holds it
    deploy.leave("rpc")
    bruit("force-leave", "-prune", "deploy")
    becomes(lambda: list(alpha.members()), ["alpha"])
    same(writers(), ["deploy"])

    alpha.stop(signal.SIGTERM)  # now only its journal has the name
    alpha.drop_rpc()
    alpha.start()
    same((writers(), list(alpha.members())), (["deploy"], ["alpha"]))
    assert bruit("kv", "get", "-all", "app/url").endswith('"wrong-host"  written by deploy\n')
    same(json.loads(bruit("kv", "get", "-format=json", "app/url"))["writer"], "deploy")
    alpha.put("kv/app/url", "right-host")
    same(writers(), ["alpha"])
