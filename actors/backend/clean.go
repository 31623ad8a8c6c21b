package backend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"sluice.internal/sluice.git/tds"
)

// Statements that take back what RESETCONNECTION leaves. Some servers end the transaction of a
// session at its reset and go on counting it, so that a ROLLBACK alone fails, or leaves a wrong
// count. With the BEGIN of EndTransaction before it there is something to roll back, and all
// levels end.
const (
	EndTransaction = "IF @@TRANCOUNT > 0 BEGIN BEGIN TRAN ROLLBACK END"
	setLevel       = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED" // MS-TDS 2.2.3.1.2
	closeKeys      = "CLOSE ALL SYMMETRIC KEYS"                       // and the master key; needs no permission
	reseed         = "DECLARE @seeded float SET @seeded = RAND(CHECKSUM(NEWID()))"
	nothing        = "IF 1 = 0 SELECT 1"
)

// zeroContext removes a CONTEXT_INFO that may be an earlier client's, and reports that it did.
// What was never set must stay NULL.
const (
	contextZeroed = "sluice: CONTEXT_INFO was cleared"
	zeroContext   = "IF CONTEXT_INFO() IS NOT NULL BEGIN SET CONTEXT_INFO 0x PRINT '" + contextZeroed + "' END"
)

// ErrKept means that something is left in a session that no reset takes back.
var ErrKept = errors.New("backend: the connection has state that a reset does not clear")

// ErrNotReset means that a server answered a request with RESETCONNECTION
// without acknowledging the reset.
var ErrNotReset = errors.New("backend: reset was not acknowledged")

// cleaning is the batch that comes with a reset. It clears what a reset keeps or may keep: the
// isolation level, open keys and the seed of RAND. Where it is not known that
// RESETCONNECTION takes a session back to the login's database and empties
// CONTEXT_INFO, the batch does: Babelfish leaves both as they are.
func (a *Answer) cleaning() string { return a.cleaningWith(!a.Traits.Contextless) }

func (a *Answer) cleaningWith(zero bool) string {
	var parts []string
	if !a.Traits.OneLevel {
		parts = append(parts, setLevel) // first: Babelfish refuses it after an expression
	}
	if !a.Traits.Seedless {
		parts = append(parts, reseed)
	}
	if !a.Traits.Keyless {
		parts = append(parts, closeKeys)
	}
	if !a.Traits.Uncounted {
		parts = append(parts, EndTransaction)
	}
	doubtful := a.Traits.Keeps || a.Database != "" && !a.Recovers()
	if doubtful && zero {
		parts = append(parts, zeroContext)
	}
	if doubtful && a.Database != "" {
		parts = append(parts, "USE ["+strings.ReplaceAll(a.Database, "]", "]]")+"]")
	}
	if len(parts) == 0 {
		return nothing
	}
	return strings.Join(parts, " ")
}

// AfterReset adds to a text that sets a session up after a reset what must come with the
// reset. The transaction ends last: after an expression Babelfish refuses another isolation
// level.
func (t Traits) AfterReset(text string) string {
	if !t.Leaves() || t.Uncounted {
		return text
	}
	return text + " " + EndTransaction
}

// maxCleanResponse bounds the answer to a batch of the node, in bytes.
const maxCleanResponse = 16 << 10

// Clean returns the connection to the state it had after login, which must
// have no request outstanding but that of Session.Unread. Success means that the server acknowledged the
// reset and reported no error; after any error the connection's state is
// unknown and it must be closed. It also serves as the health check of idle
// connections: it is one round trip through the server's session.
func (c *Conn) Clean(ctx context.Context) error {
	if c.Kept {
		return fmt.Errorf("clean: %w", ErrKept)
	}
	c.Session.resetting()
	deadline := time.Now().Add(c.cleanTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	if err := c.Net.SetDeadline(deadline); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Net.SetDeadline(time.Unix(1, 0)) })
	err := c.clean()
	if err == nil && c.Keys {
		err = c.dropsKeys()
	}
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("clean: %w", err)
	}
	c.Session.cleaned()
	return c.Net.SetDeadline(time.Time{})
}

func (c *Conn) clean() error {
	if err := c.skipUnread(); err != nil {
		return err
	}
	response, err := c.resetWith(c.Session.Transaction, c.Answer.cleaning())
	if err == nil && !c.Answer.Traits.Keeps && bytes.Contains(response, tds.AppendUTF16(nil, contextZeroed)) {
		// The value may have come from the reset itself, as a logon trigger's does. No client's
		// value is left now, so whatever another reset sets can stay.
		_, err = c.resetWith(0, c.Answer.cleaningWith(false))
	}
	if err != nil {
		return err
	}
	// More than was asked for would be read as the answer to the next user's request.
	if !c.Alive() {
		return fmt.Errorf("%w: the server closed the connection or sent unexpected data", ErrUnsynced)
	}
	return nil
}

// resetWith runs a batch with RESETCONNECTION, and returns the response.
func (c *Conn) resetWith(transaction uint64, text string) ([]byte, error) {
	batch := tds.SQLBatch{Headers: tds.AllHeaders{Transaction: transaction}, Text: text}.Append(make([]byte, 0, 256), c.Version)
	payload, err := c.exchange(tds.PacketSQLBatch, tds.StatusReset, batch)
	if err != nil {
		return nil, err
	}
	err = checkReset(payload, c.Version)
	if refused := (*tds.ServerError)(nil); errors.As(err, &refused) && c.learnt != nil {
		c.learnt.refused(c.Answer)
	}
	return payload, err
}

// skipUnread reads an outstanding response, and notes the transaction that it announces.
func (c *Conn) skipUnread() error {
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

// exchange runs a request and returns the payload of its response.
func (c *Conn) exchange(typ tds.PacketType, status tds.Status, body []byte) ([]byte, error) {
	var space [512]byte
	msg := tds.AppendMessage(space[:0], typ, status, 0, c.Answer.PacketSize, body)
	if _, err := c.Net.Write(msg); err != nil {
		return nil, err
	}
	m, err := tds.ReadMessage(c.Net, nil, maxCleanResponse)
	if err != nil {
		return nil, err
	}
	if m.Type != tds.PacketReply {
		return nil, fmt.Errorf("%w: unexpected %v packet", ErrUnsynced, m.Type)
	}
	return m.Payload, nil
}

// checkReset reads the response to a cleaning.
func checkReset(payload []byte, v tds.Version) error {
	reset := false
	for len(payload) > 0 {
		t, body, rest, err := tds.NextToken(payload, v)
		if err != nil {
			return err
		}
		payload = rest
		switch t {
		case tds.TokenEnvChange:
			e, err := tds.DecodeEnvChange(body)
			if err != nil {
				return err
			}
			reset = reset || e.Type == tds.EnvResetConnection
		case tds.TokenError:
			e, err := tds.DecodeServerError(body, v)
			if err != nil {
				return err
			}
			return e
		case tds.TokenDone, tds.TokenDoneProc, tds.TokenDoneInProc:
			d, err := tds.DecodeDone(t, body, v)
			if err != nil {
				return err
			}
			if d.Status&(tds.DoneError|tds.DoneServerError|tds.DoneAttention) != 0 {
				return fmt.Errorf("%w: status 0x%x", ErrUnsynced, d.Status)
			}
		}
	}
	if !reset && v.AtLeast(tds.V72) { // TDS 7.1 has no acknowledgement
		return ErrNotReset
	}
	return nil
}
