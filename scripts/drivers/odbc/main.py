"""Runs the driver cases over ODBC: pyodbc with the FreeTDS driver, and isql.

The endpoint comes from the TDS_* variables that ../README.md describes;
arguments, if any, are prefixes of the names of the cases to run.
"""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent.parent / "pylib"))

import pyodbc  # noqa: E402

from cases import CASES  # noqa: E402
from client import connection_string, describe, run_batches  # noqa: E402
from endpoint import endpoint_from_env  # noqa: E402
from lines import serve_lines  # noqa: E402
from mapper import mapper_cases  # noqa: E402
from odbccatalog import CASES as CATALOG_CASES  # noqa: E402
from odbcfleet import CASES as FLEET_CASES  # noqa: E402
from odbcpatterns import CASES as PATTERN_CASES, connect  # noqa: E402
from odbcreaders import CASES as READER_CASES  # noqa: E402
from odbctables import CASES as TABLE_CASES  # noqa: E402
from odbctrips import serve  # noqa: E402
from suite import run_suite, shared_cases  # noqa: E402


def main():
    if sys.argv[1:] == ["--trips"]:
        return serve(endpoint_from_env())
    if sys.argv[1:] == ["--lines"]:
        return serve_lines(pyodbc.connect(connection_string(endpoint_from_env()), timeout=300), "?")
    cases = [*shared_cases("drv_odbc", run_batches), *CASES, *mapper_cases(connect), *PATTERN_CASES, *READER_CASES, *CATALOG_CASES, *TABLE_CASES, *FLEET_CASES]
    return run_suite(endpoint_from_env(), cases, describe, sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
