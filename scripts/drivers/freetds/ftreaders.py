"""The readers/, outage/ and stall/ cases of pymssql, and of pytds, which has no suite of its own."""

from typing import Any

from endpoint import Endpoint
from ftpatterns import connect
from outage import outage_case
from readers import reader_case
from stall import stall_case
from suite import Skip


def connect_pytds(endpoint: Endpoint, tds71: bool = False, autocommit: bool = False) -> Any:
    try:
        import pytds
    except ImportError as error:
        raise Skip("pytds is not installed") from error
    if "off" not in endpoint.modes:
        raise Skip("the case does not encrypt")
    return pytds.connect(endpoint.host, endpoint.database, endpoint.user, endpoint.password, port=endpoint.port,
                         appname="drivers", login_timeout=300, disable_connect_retry=True, autocommit=autocommit,
                         tds_version=pytds.tds_base.TDS71 if tds71 else pytds.tds_base.TDS74)


def set_pytds_timeout(conn: Any, seconds: int) -> None:
    conn._conn.sock.settimeout(seconds or None)  # pytds has no public way to change it


def set_pymssql_timeout(conn: Any, seconds: int) -> None:
    conn._conn.query_timeout = seconds


def set_pymssql_autocommit(conn: Any, on: bool) -> None:
    conn.autocommit(on)


CASES = [
    reader_case("pymssql-7.4", "%s", connect),
    reader_case("pymssql-7.1", "%s", lambda e: connect(e, tds_version="7.1"), "tds71"),
    reader_case("pytds-7.4", "%s", connect_pytds),
    reader_case("pytds-7.1", "%s", lambda e: connect_pytds(e, tds71=True), "tds71"),
    outage_case("pymssql", lambda e: connect(e, autocommit=True)),
    outage_case("pytds", lambda e: connect_pytds(e, autocommit=True)),
    stall_case("pymssql", lambda e: connect(e, autocommit=True), set_pymssql_timeout, set_autocommit=set_pymssql_autocommit),
    stall_case("pytds-7.4", lambda e: connect_pytds(e, autocommit=True), set_pytds_timeout),
    stall_case("pytds-7.1", lambda e: connect_pytds(e, tds71=True, autocommit=True), set_pytds_timeout, "tds71"),
]
