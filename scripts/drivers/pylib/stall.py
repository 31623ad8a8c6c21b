"""The case stall/DRIVER: after a timeout in a full pool, a commit fails and leaves the connection usable."""

import os
import urllib.request
from contextlib import closing
from typing import Any, Callable

from endpoint import Endpoint
from suite import Case, Skip

TIMEOUT = 3  # seconds
INCOMPLETE_TRANSACTION = 50044


def control(step: str) -> None:
    """Begins or ends the stall, or lets the test check what is stored."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    opener.open(f"{os.environ['TDS_STALL']}/{step}", b"").close()


def failure_of(call: Callable[[], object]) -> Exception:
    try:
        call()
    except Exception as error:
        return error
    raise AssertionError("a call succeeded that must fail")


def stall_case(driver: str, connect: Callable[[Endpoint], Any], set_timeout: Callable[[Any, int], None], *needs: str) -> Case:
    """connect must turn autocommit off. set_timeout takes 0 for no timeout."""

    def run(endpoint: Endpoint) -> str:
        if "TDS_STALL" not in os.environ:
            raise Skip("TDS_STALL is not set")
        with closing(connect(endpoint)) as conn:
            for abort in ("OFF", "ON"):
                conn.cursor().execute(f"SET XACT_ABORT {abort}")
                conn.commit()
                control("begin")
                set_timeout(conn, TIMEOUT)
                cursor = conn.cursor()
                failure_of(lambda: cursor.execute("EXEC dbo.list_entries 0"))
                set_timeout(conn, 0)
                control("end")
                error = failure_of(conn.commit)
                if str(INCOMPLETE_TRANSACTION) not in f"{getattr(error, 'number', '')} {error}":
                    raise error
                for _ in range(2):
                    conn.cursor().execute("INSERT entries VALUES (1)")
                control("written")
                conn.commit()
                control("committed")
        return "stayed connected"

    return Case(f"stall/{driver}", run, list(needs))
