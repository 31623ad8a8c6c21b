version: "2"

linters:
  default: none
  enable:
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
