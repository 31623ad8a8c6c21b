"""ODBC connections: pyodbc over the FreeTDS driver."""

import json
import os
import subprocess
import tempfile
from contextlib import contextmanager

import pyodbc

from endpoint import FREETDS_ENCRYPTION
from suite import Skip
from values import show

# unixODBC's pool gives connections back without a reset; every case wants its own.
pyodbc.pooling = False

# The name under which unixODBC knows the driver, or the path of its library.
DRIVER = os.environ.get("TDS_ODBC_DRIVER", "FreeTDS")
MICROSOFT = "msodbcsql" in DRIVER

# What the driver calls the encryption modes.
ENCRYPTION = {"login": "no", "on": "yes", "strict": "strict"} if MICROSOFT else FREETDS_ENCRYPTION


def quote(value):
    return "{" + value.replace("}", "}}") + "}"


def microsoft(endpoint, mode):
    """What Microsoft's driver takes where FreeTDS has words of its own."""
    parts = {"Server": f"{endpoint.host},{endpoint.port}", "Encrypt": ENCRYPTION.get(mode, "no")}
    if mode == "strict":
        return {**parts, "ServerCertificate": os.environ.get("TDS_SERVER_CERT", "")}
    return {**parts, "TrustServerCertificate": "yes"}


def freetds(endpoint, mode, version="7.4"):
    return {"Server": endpoint.host, "Port": str(endpoint.port), "TDS_Version": version, "ClientCharset": "UTF-8",
            "Encryption": ENCRYPTION[mode]}


def connection_string(endpoint, mode=None, user=None, password=None, database=None, version="7.4"):
    parts = {
        "DRIVER": quote(DRIVER),
        "UID": quote(user or endpoint.user),
        "PWD": quote(endpoint.password if password is None else password),
        "Database": quote(endpoint.database if database is None else database),
        "APP": "drivers",
        "WSID": "client",
    }
    mode = mode or endpoint.main_mode
    if MICROSOFT:
        parts.update(microsoft(endpoint, mode))
    else:
        parts.update(freetds(endpoint, mode, version))
    return ";".join(f"{k}={v}" for k, v in parts.items())


@contextmanager
def connection(endpoint, autocommit=True, **change):
    conn = pyodbc.connect(connection_string(endpoint, **change), autocommit=autocommit, timeout=30)
    try:
        yield conn
    finally:
        conn.close()


def describe(error):
    """Renders what the driver manager says: SQLSTATE and text with the number."""
    if isinstance(error, pyodbc.Error) and len(error.args) > 1:
        return f"error({error.args[0]},{json.dumps(str(error.args[1]), ensure_ascii=False)})"
    return f"{type(error).__name__}: {error}"


def datetimeoffset(raw):
    """SQL_SS_TIMESTAMPOFFSET arrives as the driver's own bytes."""
    return "0x" + raw.hex()


def batch(conn, sql, *parameters):
    """Runs text and renders all that came back; a server error is part of it."""
    conn.add_output_converter(-155, datetimeoffset)
    cursor = conn.cursor()
    parts = []
    try:
        cursor.execute(sql, *parameters)
        while True:
            if cursor.description:
                names = ",".join(c[0] for c in cursor.description)
                rows = "".join("(" + ",".join(map(show, row)) + ")" for row in cursor.fetchall())
                parts.append(f"[{names}]{{{rows}}}")
            parts.append(f"count({cursor.rowcount})")
            if not cursor.nextset():
                break
    except pyodbc.Error as error:
        parts.append(describe(error))
    finally:
        cursor.close()
    return " ".join(parts)


def run_batches(endpoint, batches):
    with connection(endpoint) as conn:
        return " | ".join(batch(conn, sql) for sql in batches)


def isql(endpoint, text, mode=None):
    """Runs lines of text, one statement each, through isql and returns what it printed."""
    if set(endpoint.password) & set(";{}"):
        raise Skip("a file data source cannot contain this password")
    # A private file keeps the password off the command line.
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", suffix=".dsn") as source:
        keys = {"Driver": DRIVER, "UID": endpoint.user, "PWD": endpoint.password, "Database": endpoint.database,
                "APP": "drivers", "WSID": "client", **freetds(endpoint, mode or endpoint.main_mode)}
        source.write("[ODBC]\n" + "".join(f"{k}={v}\n" for k, v in keys.items()))
        source.flush()
        done = subprocess.run(
            ["isql", "-k", "FILEDSN=" + source.name, "-b", "-d|", "-v"],
            input=text, text=True, encoding="utf-8", capture_output=True, timeout=60, check=False)
    return f"{done.stdout.strip()} // {done.stderr.strip()}"
