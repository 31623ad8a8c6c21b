#!/bin/bash
# Gives each SQL Server its database, its login and some data. It may run again:
# what is there stays.
set -euo pipefail

sqlcmd=/opt/mssql-tools18/bin/sqlcmd
export SQLCMDPASSWORD=$MSSQL_SA_PASSWORD

for n in 1 2 3; do
  run=("$sqlcmd" -S "sql-$n" -U sa -C -b -v "Database=app$n" "Password=$APP_PASSWORD")
  # SQL Server accepts logins before it has recovered its databases.
  attempts=0
  until "${run[@]}" -i /init/server.sql && "${run[@]}" -d "app$n" -i /init/schema.sql,/init/seed.sql; do
    if ((++attempts == 60)); then
      echo "sql-$n: cannot set up database app$n after $attempts attempts" >&2
      exit 1
    fi
    sleep 2
  done
  echo "sql-$n: database app$n is ready"
done
