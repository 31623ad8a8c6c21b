package verify

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/tds"
)

const (
	appName     = "Sluice verify"
	maxResponse = 1 << 20 // bytes
)

// client is a TDS connection that exposes the tokens that drivers hide. After the first
// I/O, protocol or transient error it sends nothing more and returns empty responses, so
// callers check err once, at the end.
type client struct {
	ctx         context.Context
	conn        *backend.Conn
	timeout     time.Duration // timeout for each request
	transaction uint64        // the transaction descriptor that the server last sent
	err         error
}

// dial logs in with the features that a node requests in transaction pooling.
func dial(ctx context.Context, s Server, version tds.Version, timeout time.Duration) (*client, error) {
	return dialAs(ctx, s, version, timeout, false)
}

// dialAs is like dial. If asNode is true, the connection also detects and works around the server's
// peculiarities, as a node's connections do.
func dialAs(ctx context.Context, s Server, version tds.Version, timeout time.Duration, asNode bool) (*client, error) {
	cfg := s.config(1)
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	target, err := node.BackendTarget(cfg, cfg.Effective(cfg.Buckets[0]))
	if err != nil {
		return nil, err
	}
	target.CertificateSettings = s.certificateSettings
	l := tds.Login7{
		Version: version, PacketSize: tds.DefaultPacketSize, AppName: appName,
		UserName: s.User, Password: string(s.Password), Database: s.Database,
		OptionFlags1: tds.LoginUseDB | tds.LoginInitDBFatal | tds.LoginSetLang,
		OptionFlags2: tds.LoginLanguageFatal | tds.LoginODBC,
	}
	if s.ReadOnly {
		l.TypeFlags |= tds.LoginReadOnlyIntent
	}
	host, _ := os.Hostname() // informational only
	login, key := backend.Request(&l, backend.Match{AppName: true, NodeName: host})
	backend.ForTransactionPooling(&login, &key)
	target.Learnt = new(backend.Learnt)
	target.SkipResetCheck = true
	target.CleanTimeout = timeout
	if !asNode {
		key = backend.Key{} // with an empty key, Dial neither probes the session nor works around server differences
	}
	as := ctx
	if s.User == "" {
		as = credential.NewContext(ctx, s.Kerberos.account.Credential())
	}
	conn, err := backend.Dial(as, target, &login, key)
	if err != nil {
		return nil, err
	}
	return &client{ctx: ctx, conn: conn, timeout: timeout}, nil
}

func (c *client) close() { c.conn.Close() }

// response holds the parts of a response message that the checks need.
type response struct {
	rows      []string // the values of single-column result sets
	errors    []*tds.ServerError
	envs      []tds.EnvChange
	states    []tds.SessionState
	handle    int32 // the last integer output parameter
	attention bool  // a DONE token acknowledged an attention
	resetLate bool  // output came before the reset acknowledgement

	version tds.Version
	output  bool
	rowsEnd int // offset of the first RETURNVALUE, which tds.Texts cannot read
}

// Token implements tds.Handler.
func (r *response) Token(t tds.Token, body []byte, at int) error {
	switch t {
	case tds.TokenColMetadata:
		r.output = true
	case tds.TokenError:
		e, err := tds.DecodeServerError(body, r.version)
		if err != nil {
			return err
		}
		r.errors = append(r.errors, e)
	case tds.TokenEnvChange:
		e, err := tds.DecodeEnvChange(body)
		r.envs = append(r.envs, e)
		r.resetLate = r.resetLate || e.Type == tds.EnvResetConnection && r.output
		return err
	case tds.TokenSessionState:
		s, err := tds.DecodeSessionState(slices.Clone(body))
		r.states = append(r.states, s)
		return err
	case tds.TokenReturnValue:
		r.rowsEnd = min(r.rowsEnd, at-1)
		v, err := tds.DecodeReturnValue(body, r.version, false)
		r.handle, _ = v.Int()
		return err
	case tds.TokenDone, tds.TokenDoneProc, tds.TokenDoneInProc:
		d, err := tds.DecodeDone(t, body, r.version)
		r.attention = r.attention || d.Status&tds.DoneAttention != 0
		return err
	}
	return nil
}

// announced reports whether the response has an ENVCHANGE of one of the types.
func (r response) announced(types ...tds.EnvType) bool {
	return slices.ContainsFunc(r.envs, func(e tds.EnvChange) bool { return slices.Contains(types, e.Type) })
}

// String returns the rows and error numbers, which is what checks compare.
func (r response) String() string {
	parts := slices.Clone(r.rows)
	for _, e := range r.errors {
		parts = append(parts, fmt.Sprint("error ", e.Number))
	}
	return strings.Join(parts, ", ")
}

func (c *client) batch(sql string) response {
	return c.exchange(c.batchMessage(0, sql), false)
}

// reset runs a batch with the RESETCONNECTION bit.
func (c *client) reset(sql string) response {
	c.transaction = 0
	return c.exchange(c.batchMessage(tds.StatusReset, sql), false)
}

// cancel starts a long batch, sends an attention and reads up to its acknowledgement.
func (c *client) cancel() response { return c.cancelWith(0) }

func (c *client) cancelWith(status tds.Status) response {
	responsive := c.err == nil
	r := c.exchange(tds.AppendAttention(c.batchMessage(status, "WAITFOR DELAY '00:01:00'")), true)
	if responsive && errors.Is(c.err, errTimeout) {
		c.err = fmt.Errorf("%w: %w", errCancelIgnored, c.err)
	}
	return r
}

// call runs a procedure by an RPC without parameters.
func (c *client) call(procedure string) response {
	return c.exchange(c.message(tds.PacketRPC, 0, tds.RPCHeader{Name: procedure}.Append(nil)), false)
}

// sendTransMgr sends a transaction manager request, as a driver's API for transactions does.
func (c *client) sendTransMgr(m tds.TransMgr) response {
	m.Headers.Transaction = c.transaction
	return c.exchange(tds.AppendMessage(nil, tds.PacketTransMgr, 0, 0, c.conn.Answer.PacketSize, m.Append(nil, c.conn.Version)), false)
}

// bulkRows sends the rows that INSERT BULK announced for the int column n.
func (c *client) bulkRows(values ...uint32) response {
	column := tds.Column{Name: "n", Flags: tds.ColNullable | tds.ColUpdatable, Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}
	b := tds.AppendColMetadata(nil, []tds.Column{column}, c.conn.Version)
	for _, v := range values {
		b = binary.LittleEndian.AppendUint32(append(b, byte(tds.TokenRow), 4), v)
	}
	b = tds.Done{}.Append(b, c.conn.Version)
	return c.exchange(tds.AppendMessage(nil, tds.PacketBulkLoad, 0, 0, c.conn.Answer.PacketSize, b), false)
}

func (c *client) executeSQL(sql string) response {
	return c.rpc(tds.ProcExecuteSQL, c.text(sql))
}

// executeWith runs sql with the parameter @p.
func (c *client) executeWith(sql string, p int32) response {
	return c.rpc(tds.ProcExecuteSQL, c.text(sql), c.text("@p int"), integer("@p", 0, p))
}

// prepare prepares and runs sql with the parameter @p. The response has the handle.
func (c *client) prepare(sql string, p int32) response {
	return c.rpc(tds.ProcPrepExec, integer("", tds.ParamByRef, 0), c.text("@p int"), c.text(sql), integer("@p", 0, p))
}

func (c *client) execute(handle, p int32) response {
	return c.rpc(tds.ProcExecute, integer("", 0, handle), integer("@p", 0, p))
}

// text encodes an nvarchar(4000) parameter.
func (c *client) text(s string) []byte {
	t := tds.TypeInfo{ID: tds.TypeNVarChar, Size: 8000}
	copy(t.Collation[:], c.conn.Answer.Collation)
	u := tds.AppendUTF16(nil, s)
	return append(binary.LittleEndian.AppendUint16(tds.ParamHeader{Type: t}.Append(nil), uint16(len(u))), u...)
}

// integer encodes an int parameter. An output parameter is sent as NULL.
func integer(name string, status byte, n int32) []byte {
	b := tds.ParamHeader{Name: name, Status: status, Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}.Append(nil)
	if status == tds.ParamByRef {
		return append(b, 0)
	}
	return binary.LittleEndian.AppendUint32(append(b, 4), uint32(n))
}

func (c *client) rpc(proc tds.ProcID, params ...[]byte) response {
	body := tds.RPCHeader{ProcID: proc}.Append(nil)
	return c.exchange(c.message(tds.PacketRPC, 0, append(body, slices.Concat(params...)...)), false)
}

func (c *client) batchMessage(status tds.Status, sql string) []byte {
	return c.message(tds.PacketSQLBatch, status, tds.AppendUTF16(nil, sql))
}

func (c *client) message(typ tds.PacketType, status tds.Status, body []byte) []byte {
	payload := append(tds.AppendAllHeaders(nil, c.transaction, c.conn.Version), body...)
	return tds.AppendMessage(nil, typ, status, 0, c.conn.Answer.PacketSize, payload)
}

func (c *client) exchange(request []byte, untilAttention bool) response {
	r := response{version: c.conn.Version}
	if c.err != nil {
		return r
	}
	c.err = c.runWithTimeout(func(context.Context) error {
		_, err := c.conn.Net.Write(request)
		for more := true; more && err == nil; more = untilAttention && !r.attention {
			err = c.read(&r)
		}
		return err
	})
	if i := slices.IndexFunc(r.errors, transientMessage); i >= 0 {
		c.err = r.errors[i]
	}
	for _, e := range r.envs {
		switch e.Type {
		case tds.EnvBeginTransaction:
			c.transaction = e.Descriptor()
		case tds.EnvCommitTransaction, tds.EnvRollbackTransaction, tds.EnvTransactionEnded:
			c.transaction = 0
		}
	}
	return r
}

// runWithTimeout calls the function, and aborts the connection if the timeout expires or the run ends first.
func (c *client) runWithTimeout(use func(context.Context) error) error {
	ctx, cancel := timeoutContext(c.ctx, c.timeout)
	defer cancel()
	stop := context.AfterFunc(ctx, c.conn.Abort)
	err := use(ctx)
	stop()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// read reads the server's next message into r. It overwrites the earlier contents of r, except that
// new ENVCHANGE tokens are appended to the old ones.
func (c *client) read(r *response) error {
	m, err := tds.ReadMessage(c.conn.Net, nil, maxResponse)
	if err != nil {
		return err
	}
	*r = response{version: r.version, envs: r.envs, rowsEnd: len(m.Payload)}
	w := tds.Walker{Handler: r}
	w.Reset(r.version)
	if err := cmp.Or(w.Walk(m.Payload), w.EndOfMessage()); err != nil {
		return err
	}
	if w.Rows() == 0 || len(r.errors) > 0 {
		return nil
	}
	// Every query here returns one column of integers or text, and never NULL.
	r.rows, err = tds.Texts(m.Payload[:r.rowsEnd], r.version, false)
	return err
}
