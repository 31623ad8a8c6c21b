package backend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Traits are the ways in which a server differs from SQL Server 2014 and
// later. The product name is no guide, because Babelfish and Azure Synapse
// also report SQL Server. The zero value has no differences.
type Traits struct {
	// Silent means that the server does not announce transactions that T-SQL
	// begins (ENVCHANGE 8). No server announces them to TDS 7.1 clients.
	Silent bool
	// Uncounted means that the server has no @@TRANCOUNT.
	Uncounted bool
	// OneLevel means that the server has one isolation level and no statement
	// to set it.
	OneLevel bool
	// Contextless means that the server has no CONTEXT_INFO.
	Contextless bool
	// Keyless means that the server has no symmetric keys, and Seedless that it
	// cannot reseed RAND.
	Keyless, Seedless bool
	// Keeps means that CONTEXT_INFO, and perhaps the current database, survive
	// a reset.
	Keeps bool
	// Lasting means that a SET in a prepared statement, or in an RPC of
	// sp_executesql, outlives that scope. LastingInside means the same for dynamic
	// SQL that a batch runs. Babelfish restores options only after dynamic SQL in a
	// batch.
	Lasting, LastingInside bool
}

// Leaves reports whether a client or an error may leave state that a reset alone does not clear. The session must then
// be cleaned before another client gets it.
func (t Traits) Leaves() bool { return t.Keeps || t.Lasting || t.LastingInside }

// Learnt caches the traits, reset checks and redirects of a target's servers.
// There may be several kinds of server, because a listener leads to different
// ones and an upgrade changes them.
type Learnt struct {
	mu          sync.Mutex
	traits      map[serverKind]detectedTraits
	uncleanable bool // a server refused the cleanup batch
	resets      findings
	redirects   Redirects
}

// serverKind identifies a kind of server by its LOGINACK.
type serverKind struct {
	name    string
	product [4]byte
	version tds.Version
}

type detectedTraits struct {
	traits Traits
	at     time.Time
}

// recheckAfter is the age after which a cached result may be checked again. Such results rarely change, and each check
// delays a client's login.
const recheckAfter = 10 * time.Minute

func (a *Answer) kind() serverKind {
	return serverKind{a.Ack.ProgName, a.Ack.ProgVersion, a.Ack.Version}
}

// Recovers reports whether the server acknowledged session recovery, as SQL
// Server 2014 and later do on request.
func (a *Answer) Recovers() bool {
	return slices.ContainsFunc(a.Features, func(f tds.Feature) bool { return f.ID == tds.FeatureSessionRecovery })
}

// traitsFor returns a server's cached traits, and whether they must be probed.
func (l *Learnt) traitsFor(a *Answer, shared bool) (t Traits, ask bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if known, ok := l.traits[a.kind()]; ok {
		return known.traits, false
	}
	return Traits{}, l.uncleanable || shared && !a.Recovers()
}

func (l *Learnt) storeTraits(a *Answer, t Traits) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.traits == nil {
		l.traits = map[serverKind]detectedTraits{}
	}
	l.traits[a.kind()] = detectedTraits{t, time.Now()}
}

// noteCleanupRefused records that a server rejected the cleanup batch, so that the next
// login probes its traits.
func (l *Learnt) noteCleanupRefused(a *Answer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.uncleanable = true
	if known, ok := l.traits[a.kind()]; ok && time.Since(known.at) > recheckAfter {
		delete(l.traits, a.kind())
	}
}

// detectTraits sets the traits of a new connection, and probes the server if
// necessary. It returns false if the connection is unusable afterwards. The
// next connection then uses the cached result, if there is one.
func (c *Conn) detectTraits(ctx context.Context, t *Target) bool {
	c.behaviorCache = t.Learnt
	if c.behaviorCache == nil {
		c.behaviorCache = &Learnt{}
	}
	traits, ask := c.behaviorCache.traitsFor(c.Answer, c.Key.Transaction)
	c.Answer.Traits = traits
	if !ask {
		return true
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Net.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	err := c.probeTraits(&traits)
	if ctx.Err() != nil || errors.Is(err, errTransientProbe) {
		return false
	}
	c.Answer.Traits = traits
	c.behaviorCache.storeTraits(c.Answer, traits)
	return err == nil && c.Clean(ctx) == nil
}

// verifyKeysCleared returns ErrKept if session context keys may have survived the reset that just
// ran. Otherwise it unsets c.Keys.
//
// No query can list the keys. But a server that keeps CONTEXT_INFO keeps the keys too, so
// Traits.Keeps decides. The traits are probed now if no login has done so.
func (c *Conn) verifyKeysCleared() error {
	traits, ask := c.behaviorCache.traitsFor(c.Answer, true)
	if ask {
		if err := c.probeTraits(&traits); err != nil {
			return err
		}
		c.Answer.Traits = traits
		c.behaviorCache.storeTraits(c.Answer, traits)
		if err := c.clean(); err != nil {
			return err
		}
	}
	if traits.Keeps {
		return ErrKept
	}
	c.Keys = false
	return nil
}

// contextMark is a CONTEXT_INFO that is recognized after a reset. Testing for NULL would not do:
// Azure SQL Database returns a GUID where none was set.
const contextMark = "0x536C75696365"

// Probe queries for a server's traits. A reset and Clean undo their effects.
const (
	tranCountQuery   = "SELECT @@TRANCOUNT"
	contextInfoQuery = "SELECT CASE WHEN SUBSTRING(CONTEXT_INFO(), 1, 6) = " + contextMark + " THEN 1 ELSE 0 END"
	twoRowsQuery     = "SELECT 1 UNION ALL SELECT 2"
	setContext       = "SET CONTEXT_INFO " + contextMark
	setInDynamicSQL  = "EXEC sp_executesql N'SET ROWCOUNT 1'"
	setInRPC         = "SET ROWCOUNT 1"
	clearRowCount    = "SET ROWCOUNT 0"
	beginTran        = "BEGIN TRAN"
)

// errTransientProbe means that a probe has shown the server's current condition, such as a lack of memory, and not its traits.
var errTransientProbe = errors.New("backend: a probe has failed temporarily")

// probeTraits tests how the server handles T-SQL, a reset and dynamic SQL. A
// server error is a result too, unless it is transient. Where a result is
// inconclusive, the worst case is assumed.
func (c *Conn) probeTraits(t *Traits) error {
	*t = Traits{Silent: true, Keeps: true}
	const fatalClass = 20 // a server that disconnects at a probe may do so every time
	var failed error
	send := func(typ tds.PacketType, status tds.Status, body []byte) probeReply {
		if failed != nil {
			return probeReply{}
		}
		r, err := c.query(roundtrip.Traits, typ, status, body)
		failed = err
		if e := r.firstError; e != nil && e.Class < fatalClass && roundtrip.Transient(e) {
			failed = fmt.Errorf("%w: %w", errTransientProbe, e)
		}
		return r
	}
	ask := func(text string, status tds.Status) probeReply {
		return send(tds.PacketSQLBatch, status, tds.SQLBatch{Text: text}.Append(nil, c.Version))
	}
	t.Uncounted = ask(tranCountQuery, 0).refused
	t.OneLevel = ask(setReadCommitted, 0).refused
	t.Keyless, t.Seedless = ask(closeKeys, 0).refused, ask(reseed, 0).refused
	if !ask(setInDynamicSQL, 0).refused {
		t.LastingInside = len(ask(twoRowsQuery, 0).rows) == 1
	}
	ask(clearRowCount, 0)
	if !send(tds.PacketRPC, 0, executeSQL(setInRPC, c.Version)).refused {
		t.Lasting = len(ask(twoRowsQuery, 0).rows) == 1
	}
	if ask(setContext, tds.StatusReset).refused {
		t.Contextless, t.Keeps = true, false
	} else if rows := ask(contextInfoQuery, tds.StatusReset).rows; len(rows) == 1 {
		t.Keeps = rows[0] != "0"
	}
	if r := ask(beginTran, 0); r.refused || r.beganTransaction {
		t.Silent = false
	}
	return failed // Clean will end the transaction that the probe began
}

// probeReply is the response to a probe query.
type probeReply struct {
	refused          bool             // the response has an error
	beganTransaction bool             // the response announces a new transaction
	transaction      uint64           // descriptor of the new transaction
	rows             []string         // the values of the result's single column
	hasResultSet     bool             // the response has a result set
	firstError       *tds.ServerError // the response's first error; nil if it has none
}

// empty reports whether the request succeeded without a result set.
func (r probeReply) empty() bool { return !r.refused && !r.hasResultSet }

// isTrue reports whether the result is a single row with the value 1.
func (r probeReply) isTrue() bool { return len(r.rows) == 1 && r.rows[0] == "1" }

// runBatch runs a batch, and gives up when ctx ends.
func (c *Conn) runBatch(ctx context.Context, kind roundtrip.Kind, text string) (probeReply, error) {
	stop := context.AfterFunc(ctx, func() { _ = c.Net.SetDeadline(time.Unix(1, 0)) })
	r, err := c.query(kind, tds.PacketSQLBatch, 0, tds.SQLBatch{Text: text}.Append(nil, c.Version))
	if !stop() {
		return probeReply{}, context.Cause(ctx)
	}
	return r, err
}

// executeSQL returns an RPC request that runs text through sp_executesql, as
// drivers do.
func executeSQL(text string, v tds.Version) []byte {
	b := tds.RPCHeader{ProcID: tds.ProcExecuteSQL}.Append(tds.AppendAllHeaders(nil, 0, v))
	h := tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: 8000, Collation: [5]byte{9, 4, 0xD0, 0, 0x34}}}
	u := tds.AppendUTF16(nil, text)
	return append(append(h.Append(b), byte(len(u)), byte(len(u)>>8)), u...)
}

// query runs a request on the connection.
func (c *Conn) query(kind roundtrip.Kind, typ tds.PacketType, status tds.Status, body []byte) (r probeReply, err error) {
	payload, err := c.exchange(maxCleanResponse, kind, typ, status, body)
	if err != nil {
		return r, err
	}
	return c.parseProbeReply(payload)
}

func (c *Conn) parseProbeReply(payload []byte) (r probeReply, err error) {
	version, _ := c.Answer.columnEncryption()
	r.rows, err = tds.Texts(payload, c.Version, version > 0)
	errors.As(err, &r.firstError)
	w := tds.Walker{Handler: &r, ColumnEncryption: version > 0}
	w.Reset(c.Version)
	if err := w.Walk(payload); err != nil {
		return r, err
	}
	c.probeTransaction = r.transaction
	return r, w.EndOfMessage()
}

// Token implements tds.Handler.
func (r *probeReply) Token(t tds.Token, body []byte, _ int) error {
	switch {
	case t == tds.TokenError:
		r.refused = true
	case t == tds.TokenColMetadata:
		r.hasResultSet = true
	case t == tds.TokenEnvChange && len(body) > 0 && tds.EnvType(body[0]) == tds.EnvBeginTransaction:
		e, err := tds.DecodeEnvChange(body)
		r.beganTransaction, r.transaction = true, e.Descriptor()
		return err
	}
	return nil
}
