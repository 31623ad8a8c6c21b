package savedtables

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/testing/testleak"
	"sluice.internal/sluice.git/internal/testing/testserver"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

var external = flag.Bool("tables.external", false, "run TestFeatures against the server in "+testserver.Variable)

func TestMain(m *testing.M) { testleak.Main(m) }

// endpoint is a server with a login.
type endpoint struct{ address, user, password, database string }

func embedded(t testing.TB) (*sandbox.Server, endpoint) {
	t.Helper()
	s, err := sandbox.Start(sandbox.Options{Databases: []string{"app"}, Logins: map[string]sandbox.Login{"app": {Password: "secret"}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s, endpoint{s.Addr().String(), "app", "secret", "app"}
}

// session is a Server that records its requests, and lets a test interfere with them.
type session struct {
	t        testing.TB
	direct   directServer
	requests []string // the text of each batch, or "rows"
	// before, if set, is called before each request. If it returns an error, the request is not sent.
	before func(r Request) error
}

func connect(t testing.TB, e endpoint, v tds.Version, features ...tds.Feature) *session {
	t.Helper()
	login := tds.Login7{
		Version: v, PacketSize: tds.DefaultPacketSize, UserName: e.user, Password: e.password, Database: e.database,
		OptionFlags2: tds.LoginODBC, Features: features,
	}
	target := &backend.Target{Address: e.address, Encryption: backend.EncryptOff, ConnectTimeout: time.Minute, SkipResetCheck: true}
	conn, err := backend.Dial(t.Context(), target, &login, backend.Key{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	return &session{t: t, direct: directServer{conn: conn, timings: new(roundtrip.Timings)}}
}

func (s *session) conn() Conn { return Conn{Server: s, Format: s.direct.open().Format} }

func (s *session) Run(ctx context.Context, r Request) ([]byte, bool, error) {
	text := "rows"
	if r.Type == tds.PacketSQLBatch {
		batch, _ := tds.DecodeSQLBatch(r.Body, s.direct.conn.Version)
		text = batch.Text
	}
	s.requests = append(s.requests, text)
	if s.before != nil {
		if err := s.before(r); err != nil {
			if r.Type == tds.PacketBulkLoad {
				_, _ = s.direct.exchange(Request{Type: tds.PacketAttention})
			}
			return nil, false, err
		}
	}
	return s.direct.Run(context.WithoutCancel(ctx), r)
}

// answer runs a batch as the client, and describes everything in its response but the text of an error.
func (s *session) answer(sql string) string {
	s.t.Helper()
	f := s.direct.open().Format
	payload, err := s.direct.exchange(Request{Type: tds.PacketSQLBatch, Body: tds.SQLBatch{Text: sql}.Append(nil, f.Version)})
	if err != nil {
		s.t.Fatal(err)
	}
	response, err := tds.DecodeResponse(payload, f.Version, f.Encryption)
	if err != nil {
		s.t.Fatal(err)
	}
	var b strings.Builder
	if response.Error != nil {
		fmt.Fprintf(&b, "error %d\n", response.Error.Number)
		s.t.Logf("%.100s: %v", sql, response.Error)
	}
	for _, set := range response.Sets {
		for _, c := range set.Columns {
			fmt.Fprintln(&b, c.Name, c.Flags, c.UserType, c.Type)
		}
		for row := range set.Rows() {
			fmt.Fprintf(&b, "%x\n", tds.AppendBulkRow(nil, row))
		}
	}
	return b.String()
}

func (s *session) exec(batches ...string) {
	s.t.Helper()
	for _, sql := range batches {
		if strings.HasPrefix(s.answer(sql), "error") {
			s.t.Fatalf("failed: %.200s", sql)
		}
	}
}

// save is Save without MaxDuration, so that a slow machine does not fail the test.
func (s *session) save(o Options) (*Copy, error) { return s.conn().save(s.t.Context(), o) }

func (s *session) mustSave(o Options) *Copy {
	s.t.Helper()
	saved, err := s.save(o)
	if err != nil {
		s.t.Fatal(err)
	}
	return saved
}

// restore resets the session, and restores a copy.
func (s *session) restore(saved *Copy) {
	s.t.Helper()
	s.direct.status = tds.StatusReset
	if err := s.conn().Restore(s.t.Context(), saved); err != nil {
		s.t.Fatal(err)
	}
}

// tableCount asks for the number of tables in the session, including trial tables.
const tableCount = "SELECT COUNT(*) FROM tempdb.sys.objects WHERE name LIKE N'#%' AND OBJECT_ID(N'tempdb..' + QUOTENAME(name)) = object_id "

func wantFailure(t testing.TB, err error, reason Reason, detail string) {
	t.Helper()
	_ = failureOf(t, err, reason, detail)
}

func failureOf(t testing.TB, err error, reason Reason, detail string) *Failure {
	t.Helper()
	f, ok := errors.AsType[*Failure](err)
	if !ok || f.Reason != reason || !strings.Contains(f.Detail, detail) {
		t.Fatalf("got %v, want %s with %q", err, reason, detail)
	}
	return f
}

// fill returns SQL that creates a table with n rows of about 50 bytes.
func fill(table string, n int) string {
	return fmt.Sprintf(`CREATE TABLE %[1]s (id int NOT NULL, item varchar(40) NULL, amount decimal(12, 2) NULL, sold datetime NULL)
		INSERT %[1]s VALUES (1, 'the first item of all', 1.5, '20240101')
		DECLARE @n int = 1
		WHILE @n < %[2]d BEGIN
			INSERT %[1]s SELECT id + @n, 'item number ' + CAST(id + @n AS varchar(10)), amount + 1, sold FROM %[1]s WHERE id + @n <= %[2]d
			SET @n = @n * 2
		END`, table, n)
}
