package leak

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testserver"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// responseTimeout is the timeout for a response.
const responseTimeout = 5 * time.Minute

// errConnectionLost means that a server fault or a node shutdown closed a player's connection.
var errConnectionLost = errors.New("a fault of the server")

// player is a client with a random program. It runs each step through the node and directly on a
// server of the same kind, and compares the responses immediately.
type player struct {
	run            *trial
	clientIndex    int
	r              *rand.Rand
	sides          [2]side // the connection through the node, and the direct one
	login          tds.Login7
	placeIndex     int   // index of its node in trial.places
	nodeGeneration int32 // which of the successive nodes at that index it connected to

	tableGeneration int        // part of the table names; incremented when their contents become unknown
	handles         [][2]int32 // handles of prepared statements, on each side
	cursors         [][2]int32 // handles of open cursors, on each side
	steps           int
	seen            int64
	counts          map[string]int
	recent          []string // the latest requests

	step        string // name of the current step
	serverError error  // the direct side's first error in that step
}

// side is one of a player's two connections.
type side struct {
	addr      string
	encrypted bool
	client    *tdstest.Client
	recorded  *recordingConn
	recovery  *tdstest.Recovery // nil without session recovery
}

// recordingConn records the bytes received since the last request, to compare truncated responses.
type recordingConn struct {
	net.Conn
	b []byte
}

func (h *recordingConn) Read(b []byte) (int, error) {
	n, err := h.Conn.Read(b)
	h.b = append(h.b, b[:n]...)
	return n, err
}

// payload returns the bodies of the received packets. The last may be incomplete.
func (h *recordingConn) payload() (p []byte) {
	for b := h.b; len(b) > tds.HeaderSize; {
		head, err := tds.ParseHeader(b)
		if err != nil {
			return p
		}
		n := min(head.Length, len(b))
		p = append(p, b[tds.HeaderSize:n]...)
		b = b[n:]
	}
	return p
}

func newPlayer(x *trial, who int) *player {
	p := &player{run: x, clientIndex: who, r: rand.New(rand.NewPCG(x.seed, uint64(who))), counts: make(map[string]int)}
	u := x.users[0]
	p.login = tds.Login7{AppName: "oracle", HostName: "host", Database: "app1", OptionFlags2: tds.LoginODBC, Version: tds.V74}
	if x.readsHostName { // elsewhere, callers of encrypted code share backends only if they have the same name
		p.login.HostName += fmt.Sprint(who)
	}
	switch who % 64 { // most clients share a pool; some have their own
	case 5:
		p.login.Version = tds.V72
	case 6:
		p.login.AppName = "other"
	case 7:
		p.login.PacketSize = 8000
	case 8:
		p.login.Version = tds.V71
	case 9:
		u = x.users[len(x.users)-1]
	}
	if x.readers && who%3 == 0 {
		p.login.CltIntName = dbLibrary
	}
	if x.legacy {
		p.login.Version = tds.V71
	}
	if x.server != nil && testserver.TLS(x.server).Mode == configs.BackendTLSStrict { // no driver combines it with an older version
		p.login.Version = tds.V74
	}
	p.login.UserName, p.login.Password = u.name, u.password
	if kind := who / 2 % 4; x.tenant != nil && kind > 0 && p.login.Version == tds.V74 {
		// Two of the three identities differ only in their groups. Each client has its own token.
		g := nodetest.Grant{User: fmt.Sprintf("user%d@sluice.test", kind/2), Groups: []string{fmt.Sprint(kind)}, Shown: fmt.Sprint("identity", kind)}
		p.login.UserName, p.login.Password, p.login.Features = "", "", []tds.Feature{nodetest.TokenFeature(x.tenant.Issue(g))}
		p.sides[0].encrypted = true
	}
	if x.acrossDatabases && who/2%2 == 1 { // each node has clients of both databases
		p.login.Database = "app2"
	}
	p.placeIndex, p.sides[1].addr = who%len(x.places), x.directAddrs[who%len(x.directAddrs)]
	return p
}

// play runs the player's random sequence of steps.
func (p *player) play() error {
	if err := p.begin(); err != nil && !errors.Is(err, errConnectionLost) {
		return err
	}
	share := p.run.statements / int64(p.run.clients)
	for p.steps = 0; !p.run.failed.Load() && (p.steps < p.run.steps && share == 0 || p.seen < share); p.steps++ {
		o := pickRandom(p.r, p.run.ops...)
		p.counts[o.name]++
		p.step, p.serverError = o.name, nil
		before := p.seen
		err := o.do(p)
		if err == nil && p.seen > before {
			p.run.findings.stepEnded(p.step, p.serverError)
		}
		if err == nil && p.run.oneWriter {
			err = p.batch("SET IMPLICIT_TRANSACTIONS OFF IF @@TRANCOUNT > 0 ROLLBACK TRAN")
		}
		if err == nil && p.r.IntN(6) == 0 {
			err = p.dropPinningState()
		}
		if err == nil {
			err = p.leaveNode()
		}
		if errors.Is(err, errConnectionLost) {
			p.run.faultRestarts.Add(1)
			err = p.begin()
		} else if err != nil && p.run.continueOnDifference {
			err = p.continueAfter(err)
		}
		if err != nil && !errors.Is(err, errConnectionLost) {
			return err
		}
	}
	return nil
}

// begin starts over with new connections and new tables.
func (p *player) begin() error {
	for {
		p.run.playerStarts.Add(1)
		old := p.tableGeneration
		p.tableGeneration++
		err := p.connect()
		if err == nil {
			err = p.createObjects(old)
		}
		if !errors.Is(err, errConnectionLost) || p.run.failed.Load() {
			return err
		}
		p.run.faultRestarts.Add(1)
	}
}

// renew brings both sides back to the same state without reconnecting. It is needed after a request
// that may have run on only one side. It rolls back any transaction, empties the player's table and
// inserts one row. The insert gives both sessions the same last identity value, which emptying the
// table does not reset.
func (p *player) renew() error {
	const text = "SET XACT_ABORT OFF SET IMPLICIT_TRANSACTIONS OFF IF @@TRANCOUNT > 0 ROLLBACK TRAN"
	// Run on the direct connection first. If a transaction is open only there, the player must
	// not wait for a backend: the client that has the backend may be blocked by that transaction.
	a := comparedRequest{what: text, send: func(c *tdstest.Client, _ int) error { return c.Batch(text, 0) }}
	if _, err := p.sides[1].send(&a, 1); err != nil {
		return fmt.Errorf("%s: alone: %w", text, err)
	}
	if err := p.runUncompared(text); err != nil {
		return err
	}
	t := "app1.dbo." + p.table()
	again := fmt.Sprintf("SET IDENTITY_INSERT %s OFF TRUNCATE TABLE %s INSERT %s (v) VALUES (0)", t, t, t)
	both, err := p.sendAndCompare(comparedRequest{what: again, send: func(c *tdstest.Client, _ int) error { return c.Batch(again, 0) }})
	if err != nil || both[0].Err() == nil {
		return err
	}
	// Babelfish accepts only names in the current database here.
	if err := p.batch("USE app1"); err != nil {
		return err
	}
	if err := p.batch("DROP TABLE %s", t); err != nil {
		return err
	}
	if err := p.batch("CREATE TABLE %s (id int IDENTITY PRIMARY KEY, v int)", t); err != nil {
		return err
	}
	return p.batch("INSERT %s (v) VALUES (0)", t)
}

// createObjects creates the player's objects and drops those of its previous start.
func (p *player) createObjects(old int) error {
	if old > 0 {
		if err := p.runUncompared(fmt.Sprintf("DROP TABLE IF EXISTS app1.dbo.%s", p.objectName("t", old))); err != nil {
			return err
		}
	}
	return p.batch("CREATE TABLE app1.dbo.%s (id int IDENTITY PRIMARY KEY, v int)", p.table())
}

func (p *player) objectName(kind string, life int) string {
	return fmt.Sprintf("%s%d_%d%s", kind, p.clientIndex, life, p.run.tag)
}

func (p *player) table() string { return p.objectName("t", p.tableGeneration) }

// connect opens both connections again.
func (p *player) connect() error {
	p.leave()
	p.handles, p.cursors = nil, nil
	p.sides[0].recovery = p.newRecovery()
	if err := p.connectToNode(p.placeIndex); err != nil {
		return p.connectionLostError("login", err)
	}
	if err := p.sides[1].connect(p.login); err != nil {
		return fmt.Errorf("login, alone: %w", err)
	}
	return nil
}

// connectionLostError returns the error for a lost connection to the node.
func (p *player) connectionLostError(what string, err error) error {
	switch {
	case p.run.faults > 0:
		p.run.exceptions.add(exceptFault)
		return errConnectionLost
	case p.nodeStopping():
		p.run.exceptions.add(exceptNodeEnded)
		return errConnectionLost
	}
	return fmt.Errorf("%s: through the node: %w", what, err)
}

// leave closes both connections.
func (p *player) leave() {
	for i := range p.sides {
		if c := p.sides[i].client; c != nil {
			_ = c.Close()
		}
	}
}

func (s *side) connect(login tds.Login7) error {
	raw, err := net.Dial("tcp", s.addr)
	if err != nil {
		return err
	}
	_ = raw.SetDeadline(time.Now().Add(responseTimeout))
	if s.encrypted { // TDS 8.0, so that the recorded bytes are already decrypted
		raw = tls.Client(raw, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"tds/8.0"}})
	}
	s.recorded = &recordingConn{Conn: raw}
	s.client = tdstest.NewClient(s.recorded)
	s.client.Recovery = s.recovery
	if err := s.client.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: login}); err != nil {
		_ = raw.Close()
		return err
	}
	return nil
}

// comparedRequest is a request, to be sent both through the node and directly.
type comparedRequest struct {
	what         string
	send         func(c *tdstest.Client, side int) error
	handle       bool  // the response contains a handle, which differs between the sides
	mayDiffer    bool  // the responses may differ
	mayBeRefused bool  // the request reads a value of an earlier batch, so the node may refuse it
	reset        bool  // the request asks for a reset
	fatal        bool  // the request ends the connection
	nodeResponds bool  // the node generates the response: only the status of the DONE must be the same
	chained      bool  // the request ends a transaction and begins the next: see chainedOutcome
	lateRollback bool  // the response may begin with the rollback token of a canceled reset
	number       int32 // only the error number is compared, and must have this value
}

// send sends a request on one side and reads the response.
func (s *side) send(a *comparedRequest, i int) (tdstest.Response, error) {
	s.recorded.b = s.recorded.b[:0]
	_ = s.recorded.SetDeadline(time.Now().Add(responseTimeout))
	if err := a.send(s.client, i); err != nil {
		return tdstest.Response{}, err
	}
	return s.client.Read()
}

// sendAndCompare sends a request on both sides and compares the responses.
func (p *player) sendAndCompare(a comparedRequest) (both [2]tdstest.Response, err error) {
	p.note(a.what)
	p.forgetUnbound(a.what)
	if both[0], err = p.sides[0].send(&a, 0); err != nil || endsWithAbort(&both[0], &a) {
		if err == nil {
			err = both[0].Err()
		}
		return both, p.compareTruncated(&a, err)
	}
	if both[1], err = p.sides[1].send(&a, 1); err != nil {
		return both, fmt.Errorf("%s: alone: %w", a.what, err)
	}
	p.serverError = cmp.Or(p.serverError, both[1].Err())
	if a.reset && p.run.faults > 0 && len(both[0].EnvChanges(tds.EnvResetConnection)) == 0 {
		p.run.exceptions.add(exceptFault)
		return both, errConnectionLost // the server did not reset, and the node has hung up
	}
	err = p.compare(&a, &both)
	return both, err
}

// note records a request in the recent history that is shown when responses differ.
func (p *player) note(what string) {
	if len(p.recent) >= 20 {
		p.recent = append(p.recent[:0], p.recent[1:]...)
	}
	p.recent = append(p.recent, what[:min(len(what), 90)])
}

// compareTruncated handles a pooled response that was truncated or ends with an error from the node. Up to
// that point, it must match the direct response.
func (p *player) compareTruncated(a *comparedRequest, cause error) error {
	lost := p.connectionLostError(a.what, cause)
	if !errors.Is(lost, errConnectionLost) || a.mayDiffer || a.number != 0 || a.chained {
		return lost
	}
	got := trimAbortSuffix(p.sides[0].recorded.payload(), p.login.Version)
	alone, err := p.sides[1].send(a, 1)
	if err != nil {
		return fmt.Errorf("%s: alone: %w", a.what, err)
	}
	if want := maskResponse(alone.Message.Payload, p.login.Version, a.handle); !want.hasPrefix(maskResponse(got, p.login.Version, a.handle)) {
		return fmt.Errorf("%s: broken off by a fault (%w)\nthrough the node %x\nalone            %x", a.what, cause, got, alone.Message.Payload)
	}
	return lost
}

func (p *player) compare(a *comparedRequest, both *[2]tdstest.Response) error {
	if a.mayDiffer {
		if !a.mayBeRefused { // insertNone checks such a response itself
			p.run.exceptions.add(exceptUncompared)
		}
		return nil
	}
	p.countResponse()
	if a.number != 0 {
		p.run.exceptions.add(exceptNumberOnly)
		for i := range both {
			if e := both[i].Errors(); len(e) != 1 || e[0].Number != a.number {
				return fmt.Errorf("%s: side %d: %v", a.what, i, e)
			}
		}
		return nil
	}
	if a.fatal {
		p.run.exceptions.add(exceptNumberOnly)
		if through, alone := withoutProcessID(&both[0]), withoutProcessID(&both[1]); !slices.Equal(through, alone) {
			return fmt.Errorf("%s: %q through the node, %q alone", a.what, through, alone)
		}
		return nil
	}
	if a.chained {
		p.run.exceptions.add(exceptChained)
		if through, alone := chainedOutcome(&both[0]), chainedOutcome(&both[1]); through != alone {
			return fmt.Errorf("%s: %s through the node, %s alone", a.what, through, alone)
		}
		return nil
	}
	if a.nodeResponds {
		p.run.exceptions.add(exceptStatusOnly)
		mine, _ := both[0].Done()
		if d, ok := both[1].Done(); !ok || d.Status != mine.Status {
			return fmt.Errorf("%s: %v through the node, %v alone", a.what, mine, d)
		}
		return nil
	}
	through, alone := maskResponse(both[0].Message.Payload, p.login.Version, a.handle), maskResponse(both[1].Message.Payload, p.login.Version, a.handle)
	if a.lateRollback {
		through.b = bytes.TrimPrefix(through.b, tds.EnvChange{Type: tds.EnvRollbackTransaction, OldBytes: make([]byte, 8)}.Append(nil))
	}
	if !bytes.Equal(through.b, alone.b) {
		return fmt.Errorf("%s\nthrough the node %x %d rows, %v\nalone            %x %d rows, %v", a.what,
			through.b, both[0].Rows, both[0].Errors(), alone.b, both[1].Rows, both[1].Errors())
	}
	if in := p.inTransaction(); in[0] != in[1] {
		return fmt.Errorf("%s: in a transaction: %v", a.what, in)
	}
	return nil
}

// countResponse counts a compared response.
func (p *player) countResponse() {
	p.seen++
	p.run.responsesCompared.Add(1)
}

func (p *player) inTransaction() [2]bool {
	return [2]bool{p.sides[0].client.Transaction != 0, p.sides[1].client.Transaction != 0}
}

func (p *player) batch(format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	long := p.maybePad(text)
	_, err := p.sendAndCompare(comparedRequest{what: text, send: func(c *tdstest.Client, _ int) error { return c.Batch(long, 0) }})
	return err
}

// runUncompared runs a batch without comparing the responses, which depend on earlier cancellations.
func (p *player) runUncompared(text string) error {
	_, err := p.sendAndCompare(comparedRequest{what: text, mayDiffer: true, send: func(c *tdstest.Client, _ int) error { return c.Batch(text, 0) }})
	return err
}

// maybePad occasionally makes SQL text longer than the part of a request that a node buffers.
func (p *player) maybePad(text string) string {
	pad := " /*" + strings.Repeat("0123456789", 3500) + "*/ "
	switch p.r.IntN(60) {
	case 0:
		if strings.Contains(text, "BULK") || strings.Contains(text, "@@ROWCOUNT") { // detected only at the start of a request
			return text
		}
		return pad + text
	case 1:
		return text + pad
	}
	return text
}
