"""A proxy between the browser and an agent, which fails in the ways that real ones do."""
import contextlib
import re
import socket
import struct
import threading

RESET, HOLD, CUT_SHORT = "reset", "hold", "cut short"


def reply(status: int, content_type: str, body: str) -> bytes:
    return f"HTTP/1.1 {status} No\r\nContent-Type: {content_type}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


class Proxy:
    """`faults` maps a pattern of paths to a reply() in place of the agent's, or to one of these:

    RESET      resets the connection of each new request
    HOLD       swallows what the agent sends, also on a stream that is open, and closes nothing
    CUT_SHORT  passes an answer on without its last byte, and closes nothing
    """

    def __init__(self, cleanup: contextlib.ExitStack, target: tuple[str, int]) -> None:
        self.target = target
        self.faults: dict[str, str | bytes] = {}
        self.listener = cleanup.enter_context(socket.create_server((target[0], 0)))
        cleanup.callback(self.listener.shutdown, socket.SHUT_RDWR)  # wakes accept()
        self.url = "http://%s:%d" % self.listener.getsockname()
        threading.Thread(target=self.accept, daemon=True).start()

    def fault_of(self, path: str) -> str | bytes | None:
        return next((fault for pattern, fault in self.faults.items() if re.search(pattern, path)), None)

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=[self.listener.accept()[0]], daemon=True).start()

    def serve(self, browser: socket.socket) -> None:
        path = ""

        def pass_answers_on(agent: socket.socket) -> None:
            with contextlib.suppress(OSError):
                while data := agent.recv(1 << 20):
                    if (fault := self.fault_of(path)) != HOLD:
                        browser.sendall(data[:-1] if fault == CUT_SHORT else data)
                browser.shutdown(socket.SHUT_RD)

        with browser, contextlib.suppress(OSError), socket.create_connection(self.target) as agent:
            threading.Thread(target=pass_answers_on, args=[agent], daemon=True).start()
            while data := browser.recv(1 << 20):
                if request := re.match(rb"[A-Z]+ (/\S*) HTTP", data):
                    path = request[1].decode()
                fault = self.fault_of(path)
                if fault == RESET:
                    browser.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                    break
                if isinstance(fault, bytes):
                    browser.sendall(fault)
                else:
                    agent.sendall(data)
            agent.shutdown(socket.SHUT_RDWR)
