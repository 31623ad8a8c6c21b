"""Runs the calls of scripts/overload/pools, whose README has the protocol, with Django and FreeTDS's ODBC driver.

Django has no pool for SQL Server. As in a threaded web server, each worker keeps one connection.
"""

import json
import os
import re
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext

import django
import pyodbc
from django.conf import settings
from django.db import Error, connections, transaction

WORKERS = 10


def add_database(endpoint: str) -> None:
    """Configures a database whose alias is its endpoint."""
    e = json.loads(endpoint)
    database = {
        "ENGINE": "mssql", "HOST": "127.0.0.1", "PORT": e["port"], "NAME": e["database"], "USER": e["user"], "PASSWORD": e["password"],
        "CONN_MAX_AGE": None,
        "OPTIONS": {"driver": "FreeTDS", "host_is_server": True, "extra_params": f"TDS_Version=7.4;Encryption=off;APP={e['appName']}"},
    }
    connections.settings[endpoint] = connections.configure_settings({"default": database})["default"]


def describe(error: Exception) -> str:
    text = " ".join(str(error).split())
    if "HYT00" in text:
        return "timeout"
    number = re.search(r"\(([1-9]\d*)\) \(SQL\w+\)", text)
    return f"error {number[1]}" if number else text


def result(call_id: int, alias: str, mode: str, timeout: int, statements: list[str]) -> str:
    connection = connections[alias]
    try:
        connection.ensure_connection()
        connection.connection.timeout = timeout
        with transaction.atomic(using=alias) if mode == "transaction" else nullcontext():
            for text in statements:
                with connection.cursor() as cursor:
                    cursor.execute(text.replace("@id", "%s"), [call_id])
        return "ok"
    except (Error, pyodbc.Error) as error:
        return describe(error)
    finally:
        connection.close_if_unusable_or_obsolete()  # as at the end of a web request


def serve(call_id: str, alias: str, mode: str, timeout: str, *statements: str) -> None:
    os.write(sys.stdout.fileno(), f"{call_id} {result(int(call_id), alias, mode, int(timeout), list(statements))}\n".encode())


def main() -> None:
    settings.configure()
    django.setup()
    workers: dict[str, ThreadPoolExecutor] = {}
    for line in sys.stdin:
        fields = line.rstrip("\n").split("\t")
        endpoint = fields[1]
        if endpoint not in workers:
            add_database(endpoint)
            workers[endpoint] = ThreadPoolExecutor(WORKERS)
        workers[endpoint].submit(serve, *fields).add_done_callback(lambda call: call.result())  # logs an unexpected exception
    os._exit(0)  # without waiting for the calls in progress


if __name__ == "__main__":
    main()
