"""A release that knows no groups admits their hosts, and enforces their revocation."""
from pathlib import Path

from agents import Agent, address
from support import Case, output_of, since


class Groups(Case):
    releases = since("0.5")[:1]

    def start(self, program: Path, name: str, port: int, *flags: str) -> Agent:
        return Agent(self, program, name, port, f"-data-dir={name}/data", "-tls-name={name}.bruit.internal",
                     f"-tls-ca-file={name}/ca.pem", f"-tls-cert-file={name}/member.pem",
                     f"-tls-key-file={name}/member-key.pem", *flags)

    def test_only_the_commands_need_to_be_new(self) -> None:
        released, today, folder = self.released_program(), self.build / "bruit", self.scratch
        output_of("sh", "-ec", f"cd {folder}; {released} init -node=old -config-dir=old {address(17001)}")
        old = self.start(released, "old", 17001)
        output_of("sh", "-ec", f"""cd {folder}; {today} invite -rpc-addr={old.rpc_text} -group=worker >line
            {released} accept -config-dir=refused line 2>&1 | grep 'upgrade bruit'
            for name in a b; do {today} accept -node=$name -config-dir=$name.worker line; done""")
        self.start(today, "a.worker", 17002, "-join", address(17001))
        self.start(released, "b.worker", 17003, "-join", address(17001))
        old.wait("-members=3", "-synced")
        old.client = today
        old.command("revoke", "-group=worker", f"-signer={folder}/bruit-ca/ca.pem")
        for name in "a.worker", "b.worker":
            old.wait("-node=" + name, "-status=left")
