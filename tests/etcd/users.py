"""Creates users through the Auth service, on coordd and on etcd alike."""

PASSWORD = "a-chosen-password"


def add_root(client):
    """Also enables authentication."""
    client.call("UserAdd", name="root", password=PASSWORD)
    client.call("UserGrantRole", user="root", role="root")
    client.call("AuthEnable")


def add_user(client, name, *ranges, **fields):
    """The user gets a role with the same name, which may read and write the ranges."""
    client.call("RoleAdd", name=name)
    for keys in ranges:
        client.call("RoleGrantPermission", name=name, perm={"permType": "READWRITE", **keys})
    client.call("UserAdd", name=name, password=PASSWORD, **fields)
    client.call("UserGrantRole", user=name, role=name)


def login(server, name, password=PASSWORD, transport="gateway"):
    connect = getattr(server, transport)
    with connect() as client:
        return connect(token=client.call("Authenticate", name=name, password=password).token)
