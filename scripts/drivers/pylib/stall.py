"""The case stall/DRIVER runs the commands that a test sends. ../README.md describes them."""

import os
import socket
from contextlib import suppress
from typing import Any, Callable

from endpoint import Endpoint
from suite import Case, Skip, one_line

TIMEOUT = 3  # seconds


def assign_autocommit(conn: Any, on: bool) -> None:
    conn.autocommit = on


def stall_case(driver: str, connect: Callable[[Endpoint], Any], set_timeout: Callable[[Any, int], None], *needs: str,
               set_autocommit: Callable[[Any, bool], None] = assign_autocommit) -> Case:
    """connect must leave autocommit on. set_timeout takes 0 for no timeout."""

    def perform(conn: Any, command: str, text: str) -> None:
        if command in ("begin", "autocommit"):
            set_autocommit(conn, command == "autocommit")
        elif command == "commit":
            conn.commit()
        elif command == "close":
            conn.close()
        elif command == "run":
            conn.cursor().execute(text)
        elif command == "expire":
            set_timeout(conn, TIMEOUT)
            try:
                conn.cursor().execute(text)
            finally:
                with suppress(Exception):  # the driver may have closed the connection
                    set_timeout(conn, 0)
        else:
            raise ValueError(f"no command {command}")

    def run(endpoint: Endpoint) -> str:
        if "TDS_STALL" not in os.environ:
            raise Skip("TDS_STALL is not set")
        conn = None
        with socket.create_connection(("127.0.0.1", int(os.environ["TDS_STALL"]))) as test, test.makefile(encoding="utf-8") as lines:
            test.sendall(f"{driver}\n".encode())
            for line in lines:
                command, _, text = line.rstrip("\n").partition(" ")
                result = "ok"
                try:
                    if command == "connect":
                        conn = connect(endpoint)
                    else:
                        perform(conn, command, text)
                except Exception as error:
                    result = one_line(repr(error))
                test.sendall(f"{result}\n".encode())
        return "done"

    return Case(f"stall/{driver}", run, list(needs))
