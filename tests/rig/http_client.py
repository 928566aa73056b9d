"""A client of an agent's HTTP API."""
import http.client
import json
import select
import socket
from typing import Any

from .linux import inside
from .waiting import PATIENCE, Failure


class Answer:
    def __init__(self, response: http.client.HTTPResponse) -> None:
        self.status, self.headers, self.body = response.status, response.headers, response.read()
        self.text = self.body.decode("utf-8", "replace")
        self.index = int(self.headers.get("X-Consul-Index", 0))

    @property
    def json(self) -> Any:
        return json.loads(self.body)

    def expect(self, status: int, words: str = "") -> "Answer":
        if self.status != status or words not in self.text:
            raise Failure(f"got {self.status} {self.text!r:.500}, wanted {status} {words!r}")
        return self


class Pending:
    """A request that was sent, and whose answer has not been read."""

    def __init__(self, connection: http.client.HTTPConnection) -> None:
        self.connection = connection

    def is_answered(self, seconds: float = 0.0) -> bool:
        poll = select.poll()
        poll.register(self.connection.sock, select.POLLIN)
        return bool(poll.poll(seconds * 1000))

    def answer(self) -> Answer:
        try:
            return Answer(self.connection.getresponse())
        finally:
            self.connection.close()


class HttpClient:
    """Each request has its own connection. A path without a leading slash is below /v1/, and a dict is sent as JSON."""

    http_address: tuple[str, int]
    namespace: int | None
    http_timeout = 30.0

    def connect(self) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection(*self.http_address)
        with inside(self.namespace):
            connection.sock = socket.create_connection(self.http_address, self.http_timeout * PATIENCE)
        return connection

    def send(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> Pending:
        connection = self.connect()
        connection.request(method, path if path.startswith("/") else "/v1/" + path,
                           json.dumps(body) if isinstance(body, dict) else body, headers or {})
        return Pending(connection)

    def request(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> Answer:
        return self.send(method, path, body, headers).answer()

    def get(self, path: str, headers: dict[str, str] | None = None) -> Answer:
        return self.request("GET", path, headers=headers)

    def read(self, path: str) -> Any:
        """The JSON of a GET that must succeed."""
        return self.get(path).expect(200).json

    def put(self, path: str, body: Any = None, status: int = 200) -> Answer:
        return self.request("PUT", path, body).expect(status)
