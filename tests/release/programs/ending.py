"""A program that sends its last data and ends: ending.py NAME ADDRESS SEED. See ../endings.py."""
import os
import signal
import sys

import bruit

NAME, ADDRESS, SEED = sys.argv[1:]

print("starting", flush=True)
member = bruit.BlockingMember(NAME, bind=ADDRESS, join=SEED, join_timeout=60, data_dir=os.getenv("ENDING_DISK")).start()
member.services.register("web", 80)
log = member.topic("log")
log.publish("first")
print("started", flush=True)
ending = input()

for number in range(10):
    member.kv.put(f"last/{number}", "stored", timeout=60)
for _number in range(3):
    member.send("last", "sent")
for _number in range(100):
    log.publish("last")

if ending == "exception":
    raise RuntimeError("a bug")
if ending == "flush+SIGKILL":
    member.flush(60)
if "SIG" in ending:
    signal.raise_signal(signal.SIGTERM if ending == "SIGTERM" else signal.SIGKILL)
if ending == "leave":
    member.leave()
if ending in ("restart", "close"):
    member.close(restart=ending == "restart")
