#!/usr/bin/env python3
"""Makes 40 transfers between two banks while it keeps killing the banks. It then checks that no money was lost or created,
and that each transfer was applied by both banks or by neither.

    demo.py [FOLDER]        Needs a running coordd, which COORDD_ENDPOINTS names (default: http://127.0.0.1:7400).
"""

import os
import random
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import coordd
from bank import Bank

TRANSFERS, START = 40, 100


def transfer(client: coordd.Client, name: str) -> None:
    """Starts a transfer in a random direction. The amount often exceeds the balance."""
    amount, banks = random.randint(1, 60), random.sample(["east", "west"], 2)
    client.call("commit.begin", {"name": name, "participants": banks, "timeout": 5,
                                 "meta": {banks[0]: ["ann", -amount], banks[1]: ["bob", amount]}})


def money(bank: Bank) -> dict[str, int]:
    return dict(bank.database.execute("SELECT name, balance FROM accounts"))


def main(client: coordd.Client, folder: Path) -> None:
    run, files = f"t{os.getpid()}-{time.time_ns()}", {name: str(folder / f"{name}.db") for name in ("east", "west")}
    banks = {name: Bank(name, file) for name, file in files.items()}
    for bank in banks.values():
        bank.database.executemany("INSERT INTO accounts VALUES (?, ?)", [("ann", START), ("bob", START)])
    serving: dict[str, subprocess.Popen[bytes]] = {}
    kills, made = 0, 0
    while True:
        for name, file in files.items():
            if name not in serving or serving[name].poll() is not None:
                serving[name] = subprocess.Popen([sys.executable, str(Path(__file__).with_name("bank.py")), name, file])
        if made < TRANSFERS:
            transfer(client, f"{run}-{made}")
            made += 1
        page = client.call("commit.list", {"prefix": run, "limit": 1000})
        assert page is not None
        commits = page["commits"]
        if made == TRANSFERS and not [commit for commit in commits if commit["missing"]]:
            break
        time.sleep(random.random() / 10)
        if made < TRANSFERS and random.random() < 0.3:
            victim = random.choice(list(serving.values()))
            victim.send_signal(signal.SIGKILL)
            victim.wait()
            kills += 1
    for process in serving.values():
        process.kill()
        process.wait()
    committed = {commit["name"] for commit in commits if commit["state"] == "committed"}
    for name, bank in banks.items():
        print(name, money(bank))
        parts = bank.database.execute("SELECT account, amount, transfer FROM parts").fetchall()
        for account, balance in money(bank).items():
            assert balance == START + sum(part[1] for part in parts if part[0] == account and part[2] in committed)
    total = sum(sum(money(bank).values()) for bank in banks.values())
    assert total == 4 * START, total
    print(f"{len(committed)} of {TRANSFERS} transfers were done, banks were killed {kills} times, all {total} are there")


if __name__ == "__main__":
    with coordd.Client() as connection, tempfile.TemporaryDirectory() as temporary:
        main(connection, Path(sys.argv[1] if len(sys.argv) > 1 else temporary))
