package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// postgres is a temporary PostgreSQL cluster with PgBouncer in front of it.
type postgres struct {
	programs map[string]string // paths, by name
	dir      string            // working directory, owned by the user who runs the servers
	password string
	address  string
	pooler   string // PgBouncer's address
	pid      int    // PgBouncer's process ID
	versions string
	prepares bool // PgBouncer supports prepared statements in transaction pooling
}

const postgresUser = "bench"

// findPostgres returns the paths of the programs, and the names of those that are not installed.
// Debian keeps most of them outside PATH.
func findPostgres() (programs map[string]string, missing []string) {
	programs = map[string]string{}
	for _, name := range []string{"initdb", "postgres", "pgbench", "pgbouncer"} {
		candidates, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name) // the pattern is valid
		slices.Reverse(candidates)
		for _, candidate := range append(candidates, name, "/usr/sbin/"+name) {
			if path, err := exec.LookPath(candidate); err == nil {
				programs[name] = path
				break
			}
		}
		if programs[name] == "" {
			missing = append(missing, name)
		}
	}
	return programs, missing
}

// startPostgres starts the server and PgBouncer, which has a pool of each size. Both end with the lab.
func (l *lab) startPostgres(ctx context.Context, programs map[string]string, pools ...int) (*postgres, error) {
	ports, err := l.freePorts(2)
	if err != nil {
		return nil, err
	}
	g := &postgres{programs: programs, password: rand.Text(), address: loopbackAddress(ports[0]), pooler: loopbackAddress(ports[1])}
	// The lab's own directory is not readable by other users.
	if g.dir, err = os.MkdirTemp("", "sluice-bench-postgres-"); err != nil {
		return nil, err
	}
	l.otherDirs = append(l.otherDirs, g.dir)
	if err := errors.Join(g.readVersions(ctx), g.writeFiles(pools)); err != nil {
		return nil, err
	}
	start := func(name string, args ...string) (*process, error) {
		p, err := rig.StartUnprivileged(name, g.dir, append([]string{programs[name]}, args...))
		return l.trackProcess(terminateOnCancel(ctx, &process{Process: p, name: name}, err))
	}
	// MD5 logins are cheap, and every block begins with logins.
	p, err := start("initdb", "--pgdata=data", "--username="+postgresUser, "--pwfile=password", "--auth=md5", "--no-locale", "--no-sync")
	if err != nil {
		return nil, err
	}
	if err := p.Wait(); err != nil {
		return nil, p.withOutput(err)
	}
	connections := 10
	for _, size := range pools {
		connections += 2 * size // one set for PgBouncer and one for HAProxy
	}
	if p, err = start("postgres", "-D", "data", "-h", "127.0.0.1", "-p", port(g.address), "-k", "", "-N", strconv.Itoa(connections)); err != nil {
		return nil, err
	}
	if err := p.AwaitReady(ctx, startTimeout, func() bool {
		_, _, err := g.pgbench(ctx, g.address, "postgres", "--file="+selectOneScript, "--transactions=1")
		return err == nil
	}); err != nil {
		return nil, err
	}
	if p, err = start("pgbouncer", "pgbouncer.ini"); err != nil {
		return nil, err
	}
	g.pid = p.PID()
	return g, p.waitListening(ctx, g.pooler)
}

var versionNumber = regexp.MustCompile(`(\d+)\.(\d+)`)

func (g *postgres) readVersions(ctx context.Context) error {
	var versions []string
	for _, name := range []string{"pgbouncer", "postgres"} {
		out, err := exec.CommandContext(ctx, g.programs[name], "--version").Output()
		if err != nil {
			return fmt.Errorf("%s --version: %w", name, err)
		}
		versions = append(versions, versionNumber.FindString(string(out)))
	}
	g.versions = fmt.Sprintf("PgBouncer %s, PostgreSQL %s", versions[0], versions[1])
	var major, minor int
	_, err := fmt.Sscanf(versions[0], "%d.%d", &major, &minor)
	g.prepares = major > 1 || minor >= 21
	return err
}

// Files with pgbench's statements.
const (
	selectOneScript = "one.sql"
	parameterScript = "parameter.sql"
)

// pgbouncerConfig is PgBouncer's configuration; unlisted settings keep their defaults.
// As on the nodes, logins are not logged.
const pgbouncerConfig = `[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %s
unix_socket_dir =
auth_type = md5
auth_file = users.txt
pool_mode = transaction
max_client_conn = 1000
log_connections = 0
log_disconnections = 0
`

// poolName is the name by which clients select PgBouncer's pool of a size.
func poolName(size int) string { return fmt.Sprint("pool", size) }

func (g *postgres) writeFiles(pools []int) (err error) {
	config := fmt.Sprintf(pgbouncerConfig, port(g.pooler))
	if g.prepares {
		config += "max_prepared_statements = 200\n"
	}
	config += "[databases]\n"
	for _, size := range pools {
		config += fmt.Sprintf("%s = host=127.0.0.1 port=%s dbname=postgres pool_size=%d\n", poolName(size), port(g.address), size)
	}
	for name, text := range map[string]string{
		"pgbouncer.ini": config, "password": g.password, "users.txt": fmt.Sprintf("%q %q\n", postgresUser, g.password),
		selectOneScript: "SELECT 1;\n", parameterScript: "\\set p random(0, 9)\nSELECT :p + 1 AS v;\n",
	} {
		err = errors.Join(err, os.WriteFile(filepath.Join(g.dir, name), []byte(text), 0o600))
	}
	return err
}

// load runs a pgbench script in a closed loop. length is rounded down to whole seconds, with a
// minimum of one.
//
// The logins count toward that time, and on a busy machine they can use all of it. If no
// transaction completed, load doubles the time and tries again, up to longestBlock.
func (g *postgres) load(ctx context.Context, address, database, script, protocol string, clients int, length time.Duration) (requests, rate float64, err error) {
	const longestBlock = 16 // seconds
	for seconds := max(1, int(length.Seconds())); ; seconds *= 2 {
		requests, rate, err = g.pgbench(ctx, address, database, "--file="+script, "--protocol="+protocol,
			fmt.Sprint("--client=", clients), fmt.Sprint("--jobs=", min(clients, runtime.NumCPU())), fmt.Sprint("--time=", seconds))
		if !errors.Is(err, errNoTransactions) || seconds >= longestBlock {
			return requests, rate, err
		}
	}
}

func (g *postgres) pgbench(ctx context.Context, address, database string, args ...string) (requests, rate float64, err error) {
	cmd := exec.CommandContext(ctx, g.programs["pgbench"],
		slices.Concat([]string{"--no-vacuum", "--host=127.0.0.1", "--port=" + port(address), "--username=" + postgresUser}, args, []string{database})...)
	// The caller's PG variables could select another server.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "PG") })
	cmd.Dir, cmd.Env = g.dir, append(cmd.Env, "PGPASSWORD="+g.password, "PGSSLMODE=disable", "PGGSSENCMODE=disable", "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return 0, 0, fmt.Errorf("pgbench: %w\n%s", err, out)
	}
	return parsePgbench(string(out))
}

var errNoTransactions = errors.New("pgbench reported no transactions")

var pgbenchResult = regexp.MustCompile(`(?s)actually processed: ([1-9]\d*).*tps = ([\d.]+) \((?:without initial|excluding) connection`)

// parsePgbench returns the number of transactions, and their rate without the time to connect.
func parsePgbench(out string) (requests, rate float64, err error) {
	m := pgbenchResult.FindStringSubmatch(out)
	if m == nil {
		return 0, 0, fmt.Errorf("%w:\n%s", errNoTransactions, out)
	}
	_, err = fmt.Sscan(m[1]+" "+m[2], &requests, &rate)
	return requests, rate, err
}
