"""--suspend on the ZooKeeper port."""

from pathlib import Path

from tests.support.suspension import configure, suspend
from tests.zookeeper.servers import ZooKeeperNode
from tests.zookeeper.wire import PING, Error, Mode, create, delete, get_children, multi, set_watches


def test_requests_fail_and_the_session_continues(tmp_path: Path) -> None:
    node = ZooKeeperNode(tmp_path)
    configure(node)
    with node, node.session() as client:
        client.pipeline([create("/a"), create("/a/old"), create("/a/mine", mode=Mode.EPHEMERAL)])
        suspend(node, "znode.write")
        replies = client.pipeline([create("/a/new"), delete("/a/old"), multi(delete("/a/mine"), create("/a/new"))])
        assert [reply.error for reply in replies] == [Error.SYSTEM, Error.OK, Error.SYSTEM]
        suspend(node, "znode.*")
        assert client.reply(get_children("/a")).error == Error.SYSTEM
        with node.reattach(client) as again:
            again.call(PING)
            again.send(set_watches(client.zxid, ["/a"]))
            assert again.wait_closed() == [], "the client must not believe that it has the watch"
        suspend(node, "")
        with node.reattach(client) as again:
            assert list(again.call(get_children("/a"))) == ["mine"]
