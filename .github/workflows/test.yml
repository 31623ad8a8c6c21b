# This workflow passes actionlint, but has not run on GitHub yet.
# "GitHub Actions" in docs/dev/testing.md explains the variable ACCEPT_EULA.
name: test

on: [push, pull_request, workflow_dispatch]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with: { go-version: "1.26", check-latest: true }
      - run: make test

  ci:
    runs-on: ubuntu-24.04
    container: { image: "golang:1.26-bookworm", options: --privileged --init }
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 } # tests build the latest release
      - uses: actions/setup-node@v5
        with: { node-version: 22 }
      - run: chown -R root:root . && .ci/run

  vuln:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with: { go-version: "1.26", check-latest: true }
      - run: make vuln

  windows:
    runs-on: windows-2025
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with: { go-version: "1.26", check-latest: true }
      - run: go build -o sluice.exe ./cmd/node
      - name: Pool 200 clients without an error
        run: |
          ./sluice.exe demo --pooling transaction --clients 200 >demo.log &
          trap 'kill $!; cat demo.log' EXIT
          sleep 30
          ./sluice.exe status --address "$(sed -n 's/^http=//p' demo.log)"
          tail -n 1 demo.log | grep -E '^clients 200 .* requests/s [1-9].* errors 0$'
      - name: Use the "SQL Server" ODBC driver and SQLOLEDB
        run: |
          ./sluice.exe demo --pooling transaction --max-connections 1 --port 0 >drivers.log 2>&1 &
          trap 'kill $!; cat drivers.log' EXIT
          timeout 60 bash -c 'until grep -qs ^READY drivers.log; do sleep 1; done'
          port=$(sed -n 's/^READY .* port=\([0-9]*\) .*/\1/p' drivers.log)
          powershell -NonInteractive -ExecutionPolicy Bypass -File .github/builtin-drivers.ps1 -Port "$port"

  sqlserver:
    if: vars.ACCEPT_EULA == 'Y'
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with: { go-version: "1.26", check-latest: true }
      - run: sudo apt-get update && xargs sudo apt-get install -y python3-venv <scripts/drivers/packages.txt
      - run: make sqlserver ACCEPT_EULA=Y REQUIRED_SUITES='freetds odbc jdbc' # they have the TDS 7.1 cases
      - if: always()
        uses: actions/upload-artifact@v6
        with: { name: sqlserver-report, path: bin/sqlserver-*.md }

  stack:
    if: vars.ACCEPT_EULA == 'Y'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    defaults:
      run: { shell: bash, working-directory: docker }
    steps:
      - uses: actions/checkout@v5
      - run: ACCEPT_EULA=Y ./stack.sh up
      - run: docker compose up --detach --wait --no-deps node-1 node-2 node-3 haproxy
      - name: Query each server through HAProxy
        run: |
          SQLCMDPASSWORD=$(sed -n 's/^APP_PASSWORD=//p' .env)
          export SQLCMDPASSWORD
          image=$(docker compose config --images sql-1)
          sleep 15 # for HAProxy's health checks
          for database in app1 app2 app3; do
            docker run --rm --network host -e SQLCMDPASSWORD --entrypoint /opt/mssql-tools18/bin/sqlcmd "$image" \
              -S 127.0.0.1 -U app -d "$database" -C -b -Q 'SELECT COUNT(*) FROM orders' | grep -w 1000
          done
      - if: failure()
        run: docker compose logs --tail 200
