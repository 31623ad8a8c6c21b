package node_test

import (
	"context"
	"database/sql"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/tsql"
)

// alteredEngine is the emulator with different reset behavior, or with a feature missing.
type alteredEngine struct {
	*tsql.Engine
	logon   string         // SQL that runs at each login and reset, like a logon trigger
	keeps   *regexp.Regexp // statements whose effect survives a reset; may be nil
	lacks   string         // any batch that contains this text fails
	refused atomic.Int32
	logins  atomic.Int32
}

type alteredSession struct {
	*tsql.Session
	engine *alteredEngine
	kept   []string
	fresh  bool // the next batch is the first since a login or reset
}

func (e *alteredEngine) NewSession(spid int, o tsql.LoginOptions) (sandbox.EngineSession, error) {
	e.logins.Add(1)
	s, err := e.Engine.NewSession(spid, o)
	return &alteredSession{Session: s, engine: e, fresh: true}, err
}

func (s *alteredSession) Reset(keepTransaction bool) {
	s.Session.Reset(keepTransaction)
	s.fresh = true
}

func (s *alteredSession) Run(ctx context.Context, text string, sink tsql.Sink) error {
	e := s.engine
	if s.fresh {
		s.fresh = false
		if err := s.Session.Run(ctx, strings.Join(s.kept, " ")+" "+e.logon, withoutDone{sink}); err != nil {
			return err
		}
	}
	if e.lacks != "" && strings.Contains(text, e.lacks) {
		e.refused.Add(1)
		text = "SELECT unsupported"
	}
	if e.keeps != nil {
		s.kept = append(s.kept, e.keeps.FindAllString(text, -1)...)
	}
	return s.Session.Run(ctx, text, sink)
}

type withoutDone struct{ tsql.Sink }

func (withoutDone) Done(tsql.Done) {}

// start returns a node with one connection to the engine, whose server has no session recovery.
func (e *alteredEngine) start(t *testing.T, change func(*configs.Config), schema ...string) *nodetest.Node {
	t.Helper()
	var err error
	if e.Engine, err = tsql.New(tsql.Options{Databases: []string{"app1", "app2"}}); err != nil {
		t.Fatal(err)
	}
	s := nodetest.Server(t, sandbox.Options{Engine: e, NoSessionRecovery: true})
	mustExec(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1")), schema...)
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 1, "app1"))
	change(c)
	return nodetest.Start(t, c)
}

var keptByBabelfish = regexp.MustCompile(`SET CONTEXT_INFO 0x\w*|SET IDENTITY_INSERT orders \w+`)

func TestContextInfoAfterAChangeOfClients(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		logon string
		keeps *regexp.Regexp
		want  int
	}{
		"logon trigger":  {logon: "SET CONTEXT_INFO 0xAB", want: 0xAB},
		"reset keeps it": {keeps: keptByBabelfish},
	} {
		for _, check := range []bool{true, false} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				e := &alteredEngine{logon: tc.logon, keeps: tc.keeps}
				n := e.start(t, func(c *configs.Config) { c.Pool.ResetCheck = check })
				for i := range 3 {
					c := loginTo(t, n, login("app1")) // unlike go-mssqldb, this client never requests a reset
					if got := queryInt(t, c, "SELECT CONCAT(ISNULL(CAST(SUBSTRING(CONTEXT_INFO(), 1, 1) AS int), 0), '')"); got != strconv.Itoa(tc.want) {
						t.Errorf("reset check %v: client %d read %s, want %d", check, i, got, tc.want)
					}
					run(t, c, "SET CONTEXT_INFO 0x77")
					nodetest.MustClose(t, c)
				}
			})
		}
	}
}

func TestKeptIdentityInsertReachesNoOtherClient(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		pooling configs.PoolingMode
		silence []string
		resets  bool
		checked bool // the reset check passes, but the probe for CONTEXT_INFO is refused
	}{
		"check has passed": {pooling: configs.PoolingTransaction, checked: true},
		"session pooling":  {pooling: configs.PoolingSession},
		"client leaves":    {pooling: configs.PoolingTransaction},
		"client resets":    {pooling: configs.PoolingTransaction, resets: true},
		"pin is silenced":  {pooling: configs.PoolingTransaction, silence: []string{"identity_insert"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := &alteredEngine{keeps: keptByBabelfish}
			if tc.checked {
				e = &alteredEngine{keeps: regexp.MustCompile(`SET IDENTITY_INSERT orders \w+`), lacks: "SELECT CASE WHEN SUBSTRING(CONTEXT_INFO()"}
			}
			n := e.start(t, func(c *configs.Config) {
				c.Proxy.Pooling, c.Pool.ResetCheck = tc.pooling, tc.checked
				if tc.silence != nil {
					c.Routes = []configs.Route{{Database: "app1", Bucket: "bucket-001", Pins: &configs.Pins{Silence: tc.silence}}}
				}
			}, "CREATE TABLE orders (id int IDENTITY, a int)")
			db := n.Open(t, "app1")
			if _, err := db.ExecContext(t.Context(), "SET IDENTITY_INSERT orders ON"); err != nil {
				t.Fatal(err)
			}
			if tc.resets { // the driver resets the connection when it takes it from its pool
				nodetest.One[int](t, db, "SELECT 1")
			}
			nodetest.MustClose(t, db)
			mustExec(t, n.Conn(t, "app1"), "INSERT orders (a) VALUES (1)")
		})
	}
}

// If a server supports only part of the query that reads session state back, clients that need
// only that part are not pinned.
func TestReadBackWithoutAVariable(t *testing.T) {
	t.Parallel()
	for _, lacks := range []string{"@@TEXTSIZE", "@@DATEFIRST", "sys.dm_exec_sessions"} {
		t.Run(lacks, func(t *testing.T) {
			t.Parallel()
			e := &alteredEngine{lacks: lacks}
			n := e.start(t, func(c *configs.Config) { c.Proxy.Pooling, c.Pool.ResetCheck = configs.PoolingTransaction, false })
			clients := map[string]*sql.Conn{"5": n.Conn(t, "app1"), "6": n.Conn(t, "app1")}
			for timeout, c := range clients {
				mustExec(t, c, "IF 1 = 1 SET LOCK_TIMEOUT "+timeout)
			}
			for timeout, c := range clients {
				if got := nodetest.One[string](t, c, "SELECT @@LOCK_TIMEOUT"); got != timeout {
					t.Errorf("got %s, want %s", got, timeout)
				}
			}
			if got := e.refused.Load(); got != 1 {
				t.Errorf("the server refused %d queries, want 1", got)
			}
		})
	}
}

// A failed read-back does not prevent later ones that ask for something else.
func TestReadBackAfterAFailure(t *testing.T) {
	t.Parallel()
	e := &alteredEngine{lacks: "@@TEXTSIZE"}
	n := e.start(t, func(c *configs.Config) { c.Proxy.Pooling, c.Pool.ResetCheck = configs.PoolingTransaction, false })
	c := n.Conn(t, "app1")
	mustExec(t, c, "IF 1 = 1 SET TEXTSIZE 100", "IF 1 = 1 SET LOCK_TIMEOUT 5", "SET TEXTSIZE 200")
	mustExec(t, n.Conn(t, "app1"), "SELECT 1") // another client can get the only connection
	if got := nodetest.One[int](t, c, "SELECT @@LOCK_TIMEOUT"); got != 5 {
		t.Errorf("got %d", got)
	}
}

func TestKeptOptionsLoseNoWrites(t *testing.T) {
	t.Parallel()
	keeps := regexp.MustCompile(keptByBabelfish.String() + `|SET (ANSI_DEFAULTS|PARSEONLY|NOEXEC) ON`)
	for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		for _, option := range []string{"ANSI_DEFAULTS", "PARSEONLY", "NOEXEC", "NOCOUNT"} {
			t.Run(string(pooling)+" "+option, func(t *testing.T) {
				t.Parallel()
				e := &alteredEngine{keeps: keeps}
				n := e.start(t, func(c *configs.Config) { c.Proxy.Pooling, c.Pool.ResetCheck = pooling, false }, "CREATE TABLE orders (a int)")
				before := e.logins.Load()
				const rounds = 5
				for range rounds {
					for _, text := range []string{"SET " + option + " ON", "INSERT orders VALUES (1)"} {
						c := loginTo(t, n, login("app1"))
						run(t, c, text)
						nodetest.MustClose(t, c)
					}
				}
				if got := nodetest.One[int](t, n.Conn(t, "app1"), "SELECT COUNT(*) FROM orders"); got != rounds {
					t.Errorf("%d of %d inserts were committed", got, rounds)
				}
				if logins := e.logins.Load() - before; option == "NOCOUNT" && logins >= rounds {
					t.Errorf("%d logins, although the reset clears this option", logins)
				}
			})
		}
	}
}
