package backend

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Statements that clear the state that RESETCONNECTION leaves. Some servers end
// a transaction at a reset but keep counting it, so a plain ROLLBACK fails or
// leaves a wrong count. The BEGIN in endTransaction ensures that there is
// something to roll back, so that all nesting levels end.
const (
	endTransaction   = "IF @@TRANCOUNT > 0 BEGIN BEGIN TRAN ROLLBACK END"
	setReadCommitted = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED" // MS-TDS 2.2.3.1.2
	closeKeys        = "CLOSE ALL SYMMETRIC KEYS"                       // also closes the master key; needs no permission
	reseed           = "DECLARE @seeded float SET @seeded = RAND(CHECKSUM(NEWID()))"
	noOpBatch        = "IF 1 = 0 SELECT 1"
)

// zeroContext clears a CONTEXT_INFO that may be an earlier client's, and
// prints a message if it did. A value that was never set must stay NULL.
const (
	contextZeroedMessage = "sluice: CONTEXT_INFO was cleared"
	zeroContext          = "IF CONTEXT_INFO() IS NOT NULL BEGIN SET CONTEXT_INFO 0x PRINT '" + contextZeroedMessage + "' END"
)

// ErrKept means that a session has state that no reset clears.
var ErrKept = errors.New("backend: the connection has state that a reset does not clear")

// errNotReset means that a server answered a request with RESETCONNECTION
// without acknowledging the reset.
var errNotReset = errors.New("backend: reset was not acknowledged")

// cleanupBatch returns the batch that is sent with a reset. It clears the state
// that a reset keeps or may keep: the isolation level, open keys and the seed of
// RAND. Unless RESETCONNECTION is known to restore the login's database and
// clear CONTEXT_INFO, the batch does that too. Babelfish does neither.
func (a *Answer) cleanupBatch() string { return a.cleanupBatchWith(!a.Traits.Contextless) }

func (a *Answer) cleanupBatchWith(zero bool) string {
	var parts []string
	if !a.Traits.OneLevel {
		parts = append(parts, setReadCommitted) // must come first: Babelfish refuses it after an expression
	}
	if !a.Traits.Seedless {
		parts = append(parts, reseed)
	}
	if !a.Traits.Keyless {
		parts = append(parts, closeKeys)
	}
	if !a.Traits.Uncounted {
		parts = append(parts, endTransaction)
	}
	doubtful := a.Traits.Keeps || a.Database != "" && !a.Recovers()
	if doubtful && zero {
		parts = append(parts, zeroContext)
	}
	if doubtful && a.Database != "" {
		parts = append(parts, "USE "+sqlquote.Name(a.Database))
	}
	if len(parts) == 0 {
		return noOpBatch
	}
	return strings.Join(parts, " ")
}

// AfterReset completes a setup batch that is sent with a reset. If the reset may leave a
// transaction open, it appends endTransaction to text. That statement comes last, because Babelfish
// refuses to change the isolation level after an expression.
func (t Traits) AfterReset(text string) string {
	if !t.Leaves() || t.Uncounted {
		return text
	}
	return text + " " + endTransaction
}

// maxCleanResponse limits the response to one of the node's own batches, in
// bytes.
const maxCleanResponse = 16 << 10

// Clean returns the connection to its login state. No request may be
// outstanding except that of Session.Unread. Success means that the server
// acknowledged the reset and reported no error. After an error the state is
// unknown, and the connection must be closed. Clean also serves as the health
// check of idle connections, since it makes a round trip through the server
// session.
func (c *Conn) Clean(ctx context.Context) error {
	deadline := time.Now().Add(c.cleanTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	return c.cleanBy(ctx, deadline)
}

// Ping is like Clean, but waits for the response until ctx ends.
func (c *Conn) Ping(ctx context.Context) error { return c.cleanBy(ctx, time.Time{}) }

func (c *Conn) cleanBy(ctx context.Context, deadline time.Time) error {
	if c.Kept {
		return fmt.Errorf("clean: %w", ErrKept)
	}
	c.Session.notifyResetting()
	if err := c.Net.SetDeadline(deadline); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Net.SetDeadline(time.Unix(1, 0)) })
	err := c.clean()
	if err == nil && c.Keys {
		err = c.verifyKeysCleared()
	}
	if err == nil && c.Surveyor != nil {
		err = c.consultSurveyor(ctx)
	}
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("clean: %w", err)
	}
	c.Session.markCleaned()
	return c.Net.SetDeadline(time.Time{})
}

func (c *Conn) clean() error {
	if err := c.discardUnreadResponse(); err != nil {
		return err
	}
	response, err := c.resetWith(c.Session.Transaction, c.Answer.cleanupBatch())
	if err == nil && !c.Answer.Traits.Keeps && bytes.Contains(response, tds.AppendUTF16(nil, contextZeroedMessage)) {
		// The batch found a CONTEXT_INFO and cleared it. The reset itself may have set that value, for
		// example through a logon trigger. So reset again, without clearing CONTEXT_INFO. That is safe,
		// because any client's value is gone now.
		_, err = c.resetWith(0, c.Answer.cleanupBatchWith(false))
	}
	if err != nil {
		return err
	}
	// Extra data would be read as the response to the next client's request.
	if !c.Alive() {
		return fmt.Errorf("%w: the server closed the connection or sent unexpected data", ErrUnsynced)
	}
	return nil
}

// resetWith runs a batch with RESETCONNECTION, and returns the response.
func (c *Conn) resetWith(transaction uint64, text string) ([]byte, error) {
	batch := tds.SQLBatch{Headers: tds.AllHeaders{Transaction: transaction}, Text: c.withVerification(text)}.Append(make([]byte, 0, 256), c.Version)
	payload, err := c.exchange(maxCleanResponse, roundtrip.Cleanup, tds.PacketSQLBatch, tds.StatusReset, batch)
	if err != nil {
		return nil, err
	}
	err = c.checkCleanup(payload)
	if refused := (*tds.ServerError)(nil); errors.As(err, &refused) && c.behaviorCache != nil {
		c.behaviorCache.noteCleanupRefused(c.Answer)
	}
	return payload, err
}

// discardUnreadResponse reads and discards the outstanding response, if there is one. If the
// response announces a new transaction, the descriptor is saved in Session.Transaction.
func (c *Conn) discardUnreadResponse() error {
	if !c.Session.Unread {
		return nil
	}
	c.Session.Unread = false
	m, err := tds.ReadMessage(c.Net, nil, maxCleanResponse)
	for rest := m.Payload; err == nil && len(rest) > 0; {
		var t tds.Token
		var body []byte
		if t, body, rest, err = tds.NextToken(rest, c.Version); err != nil || t != tds.TokenEnvChange {
			continue
		}
		var e tds.EnvChange
		if e, err = tds.DecodeEnvChange(body); err == nil && e.Type == tds.EnvBeginTransaction {
			c.Session.Transaction = e.Descriptor()
		}
	}
	return err
}

// exchange runs a request and returns the payload of its response, which may have up to limit bytes.
func (c *Conn) exchange(limit int, kind roundtrip.Kind, typ tds.PacketType, status tds.Status, body []byte) ([]byte, error) {
	if c.timings != nil {
		defer c.timings.Add(kind, time.Now())
	}
	var space [512]byte
	msg := tds.AppendMessage(space[:0], typ, status, 0, c.Answer.PacketSize, body)
	if _, err := c.Net.Write(msg); err != nil {
		return nil, err
	}
	m, err := tds.ReadMessage(c.Net, nil, limit)
	if err != nil {
		return nil, err
	}
	if m.Type != tds.PacketReply {
		return nil, fmt.Errorf("%w: unexpected %v packet", ErrUnsynced, m.Type)
	}
	return m.Payload, nil
}

// checkCleanup checks the response to a cleanup batch.
func (c *Conn) checkCleanup(payload []byte) error {
	if !c.VerifiesResets() {
		return checkReset(payload, c.Version)
	}
	version, _ := c.Answer.columnEncryption()
	r := resetReply{version: c.Version}
	w := tds.Walker{Handler: &r, ColumnEncryption: version > 0}
	w.Reset(c.Version)
	return cmp.Or(w.Walk(payload), r.end(), c.VerifyCleanup(payload))
}

// checkReset checks that a response acknowledges the reset, and has no error and no rows.
func checkReset(payload []byte, v tds.Version) error {
	r := resetReply{version: v}
	for len(payload) > 0 {
		t, body, rest, err := tds.NextToken(payload, v)
		if err == nil {
			err = r.Token(t, body, len(body))
		}
		if err != nil {
			return err
		}
		payload = rest
	}
	return r.end()
}

// resetReply checks the tokens of the response to a request with RESETCONNECTION.
type resetReply struct {
	version      tds.Version
	acknowledged bool
}

// Token implements tds.Handler.
func (r *resetReply) Token(t tds.Token, body []byte, _ int) error {
	switch t {
	case tds.TokenEnvChange:
		e, err := tds.DecodeEnvChange(body)
		r.acknowledged = r.acknowledged || e.Type == tds.EnvResetConnection
		return err
	case tds.TokenError:
		e, err := tds.DecodeServerError(body, r.version)
		if err != nil {
			return err
		}
		return e
	case tds.TokenDone, tds.TokenDoneProc, tds.TokenDoneInProc:
		d, err := tds.DecodeDone(t, body, r.version)
		if err != nil {
			return err
		}
		if d.Status&(tds.DoneError|tds.DoneServerError|tds.DoneAttention) != 0 {
			return fmt.Errorf("%w: status 0x%x", ErrUnsynced, d.Status)
		}
	}
	return nil
}

func (r *resetReply) end() error {
	if !r.acknowledged && r.version.AtLeast(tds.V72) { // TDS 7.1 has no acknowledgement
		return errNotReset
	}
	return nil
}
