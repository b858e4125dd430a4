"""A `coordd sandbox` process whose temporary directory is DIRECTORY/tmp."""

from tests.support.node import Node


class Sandbox(Node):
    command = "sandbox"

    def __init__(self, directory, *flags, environment=None):
        super().__init__(directory, *flags, environment={"TMPDIR": str(directory / "tmp")} | (environment or {}))
        self.data, self.temporary = None, directory / "tmp"
        self.temporary.mkdir(exist_ok=True)

    def ok(self, method, path, body=None):
        status, _, answer = self.request(method, path, body)
        assert status < 300, answer
        return answer

    def code(self, method, path, headers=None):
        status, _, answer = self.request(method, path, None, headers)
        return status, answer["code"]

    def control(self, action):
        return self.ok("POST", f"/v1/sandbox/{action}")
