package session

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func plainBegin() tdstest.Step {
	return tdstest.Begin(tdstest.Handshake{Encryption: tds.EncryptNotSupported})
}

// handler handles one request to a scripted server. Resets are answered before it is called. text
// is empty unless the request is a batch.
type handler func(c *tdstest.ServerConn, m tds.Message, text string) error

// sqlServer is a script for a server that accepts every login and answers requests with h.
func sqlServer(h handler) tdstest.Script {
	return tdstest.Script{plainBegin(), tdstest.LoginOK(), loop(h)}
}

// resettingServer is like sqlServer, but acknowledges a request's reset bit on behalf of h. It sends
// the acknowledgement as the first packet of the response, and h sends the rest.
func resettingServer(h handler) tdstest.Script {
	return sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		if m.Status&tds.StatusReset != 0 {
			ack := tds.AppendMessage(nil, tds.PacketReply, 0, 0, 4096, tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil))
			clearEOM(ack)
			if _, err := c.Conn().Write(ack); err != nil {
				return err
			}
		}
		return h(c, m, text)
	})
}

// loop answers resets itself, and passes all other requests to h.
func loop(h handler) tdstest.Step {
	return loopAll(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		if m.Status&tds.StatusReset != 0 && strings.Contains(text, "IF ") {
			return c.Reply(tds.Done{}.Append(tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil), c.Version))
		}
		return h(c, m, text)
	})
}

func loopAll(h handler) tdstest.Step {
	return func(c *tdstest.ServerConn) error {
		for {
			m, err := c.Receive()
			if err != nil {
				return ignoreDisconnect(err)
			}
			var text string
			if m.Type == tds.PacketSQLBatch && m.Status&tds.StatusIgnore == 0 {
				b, err := tds.DecodeSQLBatch(m.Payload, c.Version)
				if err != nil {
					return err
				}
				text = b.Text
			}
			if err := h(c, m, text); err != nil {
				return ignoreDisconnect(err)
			}
		}
	}
}

// ignoreDisconnect treats a closed connection as the normal end of a script.
func ignoreDisconnect(err error) error {
	for _, h := range []error{io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, h) {
			return nil
		}
	}
	return err
}

// replyOneRow answers a request with one row.
func replyOneRow(c *tdstest.ServerConn, m tds.Message) error {
	return c.Reply(tdstest.IntRows(1)(c, m))
}

// answerAll answers every request with a row and acknowledges attentions.
func answerAll(c *tdstest.ServerConn, m tds.Message, _ string) error {
	if m.Type == tds.PacketAttention {
		return tdstest.AcknowledgeAttention(c)
	}
	return replyOneRow(c, m)
}

func received(s *tdstest.Server, typ tds.PacketType) (all []tdstest.Record) {
	for _, r := range s.Received() {
		if r.Message.Type == typ {
			all = append(all, r)
		}
	}
	return all
}

// newServer starts a scripted server that passes the reset check. Its scripts and records have
// only the requests that come after the check.
func newServer(t testing.TB, scripts ...tdstest.Script) *tdstest.Server {
	s := tdstest.NewServerOn(t, testnet.Listen(t), scripts...)
	s.SetFilter(passResetCheck)
	return s
}

// passResetCheck answers all batches of the reset check if m is the first of them: one creates
// session state, one looks for it after a reset, and one cleans the connection.
func passResetCheck(c *tdstest.ServerConn, m tds.Message) (handled bool, err error) {
	if !beginsResetCheck(c, m) {
		return false, nil
	}
	done := tds.Done{}.Append(nil, c.Version)
	if err := c.Reply(done); err != nil {
		return true, err
	}
	for range 2 {
		if m, err = tds.ReadMessage(c.Conn(), nil, 1<<16); err != nil {
			return true, err
		}
		if m.Status&tds.StatusReset == 0 {
			return true, fmt.Errorf("%w: no reset in the reset check", tdstest.ErrScript)
		}
		if err := c.Reply(append(tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil), done...)); err != nil {
			return true, err
		}
	}
	return true, nil
}

func beginsResetCheck(c *tdstest.ServerConn, m tds.Message) bool {
	if m.Type != tds.PacketSQLBatch || len(m.Payload) > 1<<14 { // long requests are not worth decoding
		return false
	}
	b, err := tds.DecodeSQLBatch(m.Payload, c.Version)
	return err == nil && strings.HasPrefix(b.Text, "EXEC sp_getapplock @Resource = N'sluice_")
}

// checkedLogin accepts a login. On the server's first connection, it also answers the node's reset
// check. Receive normally does that, so use checkedLogin in scripts that never call Receive.
func checkedLogin(c *tdstest.ServerConn) error {
	if err := tdstest.LoginOK()(c); err != nil || c.Number > 0 {
		return err
	}
	m, err := tds.ReadMessage(c.Conn(), nil, 1<<16)
	if err != nil {
		return err
	}
	handled, err := passResetCheck(c, m)
	if !handled {
		return fmt.Errorf("%w: %v instead of the reset check", tdstest.ErrScript, m.Type)
	}
	return err
}
