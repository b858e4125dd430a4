#!/usr/bin/env python3
"""A bank that has its own database and takes part in transfers between banks.

    bank.py NAME FILE       Serves the accounts in the SQLite database FILE. COORDD_ENDPOINTS names the coordd nodes.

A transfer is a two-phase commit between two banks. Its `meta` holds the account and the amount for each bank:
{"east": ["ann", -30], "west": ["bob", 30]}. The bank watches the commits that are waiting for it, and performs the next
step of each. It can be killed at any point, because its database records what it has done and the commit records what remains.
"""

import sqlite3
import sys
from typing import Any

import coordd


class Bank:
    def __init__(self, name: str, file: str) -> None:
        self.name = name
        self.database = sqlite3.connect(file, isolation_level=None)
        self.database.executescript("""
            PRAGMA synchronous = FULL;
            CREATE TABLE IF NOT EXISTS accounts (name TEXT PRIMARY KEY, balance INTEGER CHECK (balance >= 0));
            CREATE TABLE IF NOT EXISTS parts (transfer TEXT PRIMARY KEY, account TEXT, amount INTEGER, over INTEGER)""")

    def change(self, account: str, amount: int) -> bool:
        """Returns False if the account does not exist or its balance is too low."""
        try:
            return self.database.execute("UPDATE accounts SET balance = balance + ? WHERE name = ?",
                                         (amount, account)).rowcount == 1
        except sqlite3.IntegrityError:
            return False

    def prepare(self, transfer: str, account: str, amount: int) -> bool:
        """Reserves outgoing money, so that no other transfer can spend it. Incoming money is only recorded."""
        with self.database:
            self.database.execute("BEGIN IMMEDIATE")
            if self.database.execute("SELECT 1 FROM parts WHERE transfer = ?", (transfer,)).fetchone():
                return True
            if not self.change(account, min(amount, 0)):
                return False
            self.database.execute("INSERT INTO parts VALUES (?, ?, ?, 0)", (transfer, account, amount))
            return True

    def finish(self, transfer: str, committed: bool) -> None:
        """Applies the decision exactly once: one transaction moves the money and marks the transfer as finished."""
        with self.database:
            self.database.execute("BEGIN IMMEDIATE")
            part = self.database.execute("SELECT account, amount FROM parts WHERE transfer = ? AND NOT over",
                                         (transfer,)).fetchone()
            if part:
                self.change(part[0], max(part[1], 0) if committed else -min(part[1], 0))
                self.database.execute("UPDATE parts SET over = 1 WHERE transfer = ?", (transfer,))

    def step(self, client: coordd.Client, commit: dict[str, Any]) -> None:
        name = commit["name"]
        if commit["state"] == "preparing":
            ready = self.prepare(name, *commit["meta"][self.name])
            client.call("commit.vote", {"name": name, "participant": self.name, "vote": "yes" if ready else "no"})
        else:
            self.finish(name, commit["state"] == "committed")
            client.call("commit.done", {"name": name, "participant": self.name})

    def follow(self, client: coordd.Client) -> None:
        """The watch delivers all existing commits, and then each vote and each decision."""
        for batch in client.watch(prefix="/commits/", initial=True):
            for event in batch.events:
                if event.data and self.name in event.data["missing"]:
                    try:
                        self.step(client, event.data)
                    except coordd.Refused as error:
                        if error.status not in (404, 409):  # These mean that the event is out of date.
                            raise

    def serve(self) -> None:
        with coordd.Client() as client:
            while True:
                try:
                    self.follow(client)
                except (coordd.Unavailable, coordd.Unknown) as error:  # Every step is safe to repeat.
                    print(f"{self.name}: starting again: {error}", file=sys.stderr)


if __name__ == "__main__":
    Bank(sys.argv[1], sys.argv[2]).serve()
