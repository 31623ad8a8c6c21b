package churn

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	usersPerRound    = 4
	programsPerRound = 24
	textsPerVisit    = 4
	// The names of applications that do not use transaction pooling begin with these.
	observedApp, sessionApp = "observed", "session"
)

// The names have a fixed length, so that a buffer that holds one does not grow.
func userName(round, i int) string   { return fmt.Sprintf("user%03d_%d", round, i) }
func procedureName(round int) string { return fmt.Sprintf("dbo.browse%03d", round) }

// A program is a client whose names and texts no other program has.
type program struct {
	site   *site
	round  int
	name   string
	login  tds.Login7
	tls    bool
	habit  string // a batch that ends each visit
	client *tdstest.Client
	texts  int
}

func (s *site) connect(l tds.Login7, encrypted bool) (*tdstest.Client, error) {
	c := tdstest.NewClient(testnet.Dial(s.t, s.node.TDS().String()))
	config := tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: l}
	if encrypted {
		config.Encryption, config.TLS = tds.EncryptOn, &tls.Config{InsecureSkipVerify: true} // the node's certificate is self-signed
	}
	return c, c.Connect(config)
}

func (s *site) connectPrograms(round int) (all []*program) {
	for i := range programsPerRound {
		p := &program{site: s, round: round, name: fmt.Sprintf("%03d_%02d", round, i), tls: i%5 == 0, habit: "IF @@TRANCOUNT > 0 COMMIT"}
		p.login = tds.Login7{
			Version: []tds.Version{tds.V71, tds.V74}[i%2], OptionFlags2: tds.LoginODBC, Database: mainDatabase,
			UserName: userName(round, i%usersPerRound), Password: nodetest.Password, AppName: "app" + p.name, HostName: "host" + p.name,
		}
		if i%3 == 2 {
			p.login.Database = addedDatabase
		}
		switch i {
		case 0, 2, 9, 10:
			p.login.AppName = observedApp + p.name
		case 1:
			p.login.AppName = sessionApp + p.name
		case 3: // stays pinned
			p.habit = fmt.Sprintf("IF OBJECT_ID('tempdb..#t%[1]s') IS NULL CREATE TABLE #t%[1]s (id int) IF @@TRANCOUNT > 0 COMMIT", p.name)
		case 4: // leaves an edit open
			p.habit = fmt.Sprintf("BEGIN TRAN EXEC sp_getapplock 'record%s', 'Exclusive', 'Transaction'", p.name)
		case 6, 7, 8: // leaves a transaction open that only inspection can release
			p.habit = "DECLARE @q nvarchar(99) = N'SELECT name' SET @q = @q + N' FROM goods' EXEC (@q)"
		}
		s.must(p.connect())
		all = append(all, p)
	}
	return all
}

// runAll runs one step of all programs concurrently.
func (s *site) runAll(programs []*program, step func(*program) error) {
	var running sync.WaitGroup
	for _, p := range programs {
		running.Go(func() {
			if err := step(p); err != nil {
				s.t.Errorf("program %s: %v", p.name, err)
			}
		})
	}
	running.Wait()
	testwait.Pause(s.t.Context(), 8*time.Second)
}

func (p *program) connect() (err error) {
	if p.client, err = p.site.connect(p.login, p.tls); err != nil {
		return err
	}
	return execute(p.client, "SET IMPLICIT_TRANSACTIONS ON")
}

// work makes a series of calls. It first connects again if a server's restart has disconnected the program.
func (p *program) work() error {
	if execute(p.client, "SELECT 1") != nil {
		_ = p.client.Close()
		if err := p.connect(); err != nil {
			return err
		}
	}
	if err := execute(p.client, "EXEC "+procedureName(p.round), fmt.Sprintf("SELECT name AS c%s FROM goods", p.name)); err != nil {
		return err
	}
	if execute(p.client, "SELECT id FROM missing"+p.name) == nil {
		return errors.New("a query of a missing table has succeeded")
	}
	for i := range textsPerVisit {
		testwait.Pause(p.site.t.Context(), time.Second)
		if err := p.runPrepared(i%2 == 0); err != nil {
			return err
		}
	}
	return execute(p.client, p.habit)
}

// leave disconnects without a commit, and without freeing any handle.
func (p *program) leave() error { return p.client.Close() }

// runPrepared prepares a new text and runs it twice.
func (p *program) runPrepared(unprepare bool) error {
	p.texts++
	text := fmt.Sprintf("SELECT name AS c%s_%02d FROM goods WHERE id = @id", p.name, p.texts)
	r, err := call(p.client, tds.ProcPrepExec, handleOutput(), textParam("@id int"), textParam(text), intParam(1))
	if err != nil {
		return err
	}
	at := slices.IndexFunc(r.Tokens, func(t tdstest.Token) bool { return t.Kind == tds.TokenReturnValue })
	if at < 0 {
		return errors.New("sp_prepexec has returned no handle")
	}
	value, err := tds.DecodeReturnValue(r.Tokens[at].Body, p.client.Version, false)
	if err != nil {
		return err
	}
	handle, _ := value.Int()
	if _, err = call(p.client, tds.ProcExecute, intParam(handle), intParam(2)); err == nil && unprepare {
		_, err = call(p.client, tds.ProcUnprepare, intParam(handle))
	}
	return err
}

func execute(c *tdstest.Client, statements ...string) error {
	for _, text := range statements {
		r, err := c.Query(text)
		if err == nil {
			err = r.Err()
		}
		if err != nil {
			return fmt.Errorf("%s: %w", text, err)
		}
	}
	return nil
}

func call(c *tdstest.Client, proc tds.ProcID, params ...[]byte) (r tdstest.Response, err error) {
	if err = c.RPC(tds.RPCHeader{ProcID: proc}, slices.Concat(params...), 0); err != nil {
		return r, err
	}
	if r, err = c.Read(); err != nil {
		return r, err
	}
	return r, r.Err()
}

var intType = tds.TypeInfo{ID: tds.TypeIntN, Size: 4}

func handleOutput() []byte {
	return append(tds.ParamHeader{Status: tds.ParamByRef, Type: intType}.Append(nil), 0)
}

func intParam(v int32) []byte {
	return append(tds.ParamHeader{Type: intType}.Append(nil), 4, byte(v), byte(v>>8), byte(v>>16), byte(v>>24))
}

func textParam(s string) []byte {
	h := tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: 8000, Collation: [5]byte{9, 4, 0xD0, 0, 0x34}}}
	u := tds.AppendUTF16(nil, s)
	return append(append(h.Append(nil), byte(len(u)), byte(len(u)>>8)), u...)
}
