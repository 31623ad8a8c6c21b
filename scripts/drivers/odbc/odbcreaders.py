"""The readers/, outage/ and stall/ cases of pyodbc."""

from typing import Any

import pyodbc

from client import MICROSOFT, connection_string
from outage import outage_case
from readers import reader_case
from stall import stall_case
from suite import Case


def case_for(version: str, *needs: str) -> Case:
    return reader_case(f"pyodbc-{version}", "?", lambda e: pyodbc.connect(connection_string(e, version=version), timeout=30), *needs)


def set_timeout(conn: Any, seconds: int) -> None:
    conn.timeout = seconds


def stall_case_for(version: str, *needs: str) -> Case:
    name = "odbc18" if MICROSOFT else f"pyodbc-{version}"
    return stall_case(name, lambda e: pyodbc.connect(connection_string(e, version=version), timeout=30, autocommit=True), set_timeout, *needs)


CASES = [case_for("7.4")] if MICROSOFT else [case_for("7.4"), case_for("7.1", "tds71")]
CASES.append(outage_case("pyodbc", lambda e: pyodbc.connect(connection_string(e), timeout=30, autocommit=True)))
CASES += [stall_case_for("7.4")] if MICROSOFT else [stall_case_for("7.4"), stall_case_for("7.1", "tds71")]
