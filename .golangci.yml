version: "2"

linters:
  default: none
  enable:
    - depguard
    - errcheck
    - errorlint
    - forbidigo
    - govet
    - ineffassign
    - staticcheck
    - unused

  settings:
    errcheck:
      exclude-functions:
        # Nobody needs the error of a connection or file that is given up.
        - (net.Conn).Close
        - (net.Listener).Close
        - (io.Closer).Close
        - (*os.File).Close
        - (*net.conn).Close
        - (*net.TCPListener).Close
        # Nor that of text for a terminal, an HTTP answer or a metrics page.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    errorlint:
      errorf-multi: true
    staticcheck:
      # The defaults of golangci-lint, less the quick fixes (QF*): those only
      # offer another spelling of correct code.
      checks: ["all", "-ST1000", "-ST1003", "-ST1016", "-ST1020", "-ST1021", "-ST1022", "-QF*"]
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Sleep$
          pkg: ^time$
          msg: "wait for a condition, or use testing/synctest"
        - pattern: ^sql\.Open(DB)?$
          pkg: ^database/sql$
          msg: "use testdriver: go-mssqldb reuses the buffer of a closed connection while it still reads it"
    # The direction of dependence: cmd -> session -> bucket -> queue, backend ->
    # actor, tds, limits. deps_test.go checks it through indirect imports too;
    # here an editor shows it while the import is typed.
    depguard:
      rules:
        tds:
          list-mode: strict
          files: ["**/tds/**", "!$test"]
          allow: [$gostd, sluice.internal/sluice.git/tds]
        actor:
          list-mode: strict
          files: ["**/actors/actor/**", "!$test"]
          allow: [$gostd]
        configs:
          list-mode: lax
          files: ["**/configs/**", "!$test"]
          allow: [sluice.internal/sluice.git/configs/certfile]
          deny:
            - pkg: sluice.internal/sluice.git/
              desc: configs depends on nothing else of this module
        gossip:
          files: ["**/gossip/**", "!$test"]
          deny:
            - pkg: sluice.internal/sluice.git/actors
              desc: gossip depends on nothing else of this module
            - pkg: sluice.internal/sluice.git/tds
              desc: gossip depends on nothing else of this module
            - pkg: sluice.internal/sluice.git/limits
              desc: gossip depends on nothing else of this module
            - pkg: sluice.internal/sluice.git/configs
              desc: gossip depends on nothing else of this module
        actors:
          files: ["**/actors/**", "!$test"]
          deny:
            - pkg: sluice.internal/sluice.git/cmd
              desc: cmd imports actors, not the other way round
            - pkg: sluice.internal/sluice.git/configs
              desc: cmd hands settings to actors as their own types
        queue-backend:
          files: ["**/actors/queue/**", "**/backend/**", "!$test"]
          deny:
            - pkg: sluice.internal/sluice.git/actors/session
              desc: session -> bucket -> queue, backend
            - pkg: sluice.internal/sluice.git/actors/bucket
              desc: session -> bucket -> queue, backend
        bucket:
          files: ["**/actors/bucket/**", "!$test"]
          deny:
            - pkg: sluice.internal/sluice.git/actors/session
              desc: session -> bucket -> queue, backend
        sandbox-users:
          files: ["**/*.go", "!**/cmd/**", "!**/sandbox/**", "!**/scripts/rig/**", "!**/scripts/internal/scripted/**", "!**/scripts/mission/**", "!**/scripts/overload/**", "!**/scripts/tenants/**", "!$test"]
          deny:
            - pkg: sluice.internal/sluice.git/sandbox
              desc: the sandbox is for cmd, for tests, the rig, the mission benchmark, the overload test and the tenants scenario

  exclusions:
    generated: strict
    rules:
      - path-except: _test\.go$
        linters: [forbidigo]

formatters:
  enable:
    - gofumpt
  settings:
    gofumpt:
      module-path: sluice.internal/sluice.git

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
