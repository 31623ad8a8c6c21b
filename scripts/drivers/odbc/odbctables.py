"""The cases tables/pyodbc-VERSION: clients that leave #tables behind, as ../tables.sql describes."""

from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

import pyodbc

from client import batch, connection_string
from endpoint import Endpoint
from suite import Case

CLIENTS = 6


def run_line(conn: Any, client: int, line: str) -> str:
    if line not in ("begin", "commit", "rollback"):
        return str(batch(conn, line, *[client] * line.count("?")))
    if line != "begin":
        getattr(conn, line)()
    conn.autocommit = line != "begin"
    return line


def take_turns(endpoint: Endpoint, version: str) -> str:
    script = (Path(__file__).parent.parent / "tables.sql").read_text(encoding="utf-8")
    target = connection_string(endpoint, version=version)
    with ExitStack() as stack:
        conns = [stack.enter_context(closing(pyodbc.connect(target, timeout=30, autocommit=True))) for _ in range(CLIENTS)]
        seen = " ".join(
            run_line(conn, client, line)
            for paragraph in script.split("\n\n")
            for client, conn in enumerate(conns)
            for line in paragraph.splitlines()
            if not line.startswith("--")
        )
    if seen.count("intact") != CLIENTS:
        raise AssertionError(f"tables were changed or lost: {seen}")
    return seen


CASES = [
    Case("tables/pyodbc-7.4", lambda e: take_turns(e, "7.4"), []),
    Case("tables/pyodbc-7.1", lambda e: take_turns(e, "7.1"), ["tds71"]),
]
