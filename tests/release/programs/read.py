"""A member that reads what its input names: read.py NAME ADDRESS SEED... See ../reads.py for its commands."""
import os
import sys

import bruit

NAME, ADDRESS, *SEEDS = sys.argv[1:]
CAUSES = {"BRUIT_EBUSY": "waits", "BRUIT_EFULL": "fails: full", "BRUIT_EUNREACHABLE": "fails: cut off",
          "BRUIT_EREVOKED": "fails: revoked", "BRUIT_EEXPIRED": "fails: expired", "BRUIT_ECLOSED": "has stopped"}


def answer(member: bruit.BlockingMember, command: str, name: str) -> str:
    match command:
        case "hold":
            member.kv.put(name, "old", ack=1, timeout=60)
            member.services.register("held", 80)
            member.set_number("held", 1)
            return "done"
        case "join":
            member.join(name, timeout=1)
            return "done"
        case "complete":
            return str(member.kv.complete).lower()
        case "members" | "aggregate":
            if (total := member.aggregate(name, "sum")) is None:
                return "none"
            if command == "members":
                return f"{total.nodes} of {total.members}"
            return "found" if total.is_exact else "partial"
        case "key":
            return {b"old": "found", None: "none"}[member.kv.get(name)]
        case "keys":
            return "found" if list(member.kv.items(name)) else "none"
        case "services":
            return "found" if member.services.find(name) else "none"
        case "owners":
            return "found" if member.owners(name) else "none"
    raise ValueError(command)


def main() -> None:
    files = os.getenv("READ_TLS")
    tls = bruit.TLS(ca_file=f"{files}/ca.pem", cert_file=f"{files}/{NAME}.pem", key_file=f"{files}/{NAME}-key.pem",
                    name="{name}.test")
    print("starting", flush=True)
    member = bruit.BlockingMember(NAME, bind=ADDRESS, join=SEEDS, join_in_background=bool(SEEDS),
                                  tls=tls if files else None,
                                  config={"kv_memory": int(os.environ["READ_MEMORY"])}).start()
    print("started", flush=True)
    for line in sys.stdin:
        try:
            print(answer(member, *line.split()), flush=True)
        except bruit.Error as error:
            print(CAUSES.get(error.code, repr(error)), flush=True)


main()
