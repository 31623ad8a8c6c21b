package sandbox

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"time"

	"sluice.internal/sluice.git/tds"
)

// progName is the product name of LOGINACK, with the two NULs that SQL Server sends after it.
const progName = "Microsoft SQL Server\x00\x00"

// latin1 is SQL_Latin1_General_CP1_CI_AS, the server's collation.
var latin1 = [5]byte{0x09, 0x04, 0xD0, 0x00, 0x34}

// loginResponder builds the server's responses to one LOGIN7.
type loginResponder struct {
	conn    *conn
	login   *tds.Login7
	version tds.Version
	initial []byte // initial session state, for session recovery
	resumed recovery
}

func (a *loginResponder) message(dst []byte, number int32, class byte, text string) []byte {
	e := tds.ServerError{Number: number, State: 1, Class: class, Text: text, Server: a.conn.srv.opts.ServerName, Line: 1}
	return e.Append(dst, a.version)
}

// finish sends a final response, after which the server closes the connection.
func (a *loginResponder) finish(tokens []byte) error {
	c := a.conn
	if err := c.send(0, tokens); err != nil {
		return err
	}
	// Closing with unread input would reset the connection, and the client might lose the
	// response. Give the client a moment to close its end first.
	_ = c.raw.SetReadDeadline(time.Now().Add(lingerTime))
	if t, ok := c.raw.(interface{ CloseWrite() error }); ok {
		_ = t.CloseWrite()
	}
	_, _ = io.Copy(io.Discard, io.LimitReader(c.raw, 1<<20))
	return errNoSession
}

// lingerTime is how long a connection stays half open after a final response.
const lingerTime = time.Second

// sendFailure sends ERROR tokens and DONE, and counts a failed login.
func (a *loginResponder) sendFailure(tokens []byte) error {
	a.conn.srv.counter.recordLoginFailure(a.conn.record, a.login.UserName, a.login.Database)
	return a.finish(tds.Done{Status: tds.DoneError}.Append(tokens, a.version))
}

func (a *loginResponder) fail(number int32, class byte, text string) error {
	return a.sendFailure(a.message(nil, number, class, text))
}

func loginFailedText(user string) string { return fmt.Sprintf("Login failed for user '%s'.", user) }

func (a *loginResponder) failUser(user string) error { return a.fail(18456, 14, loginFailedText(user)) }

func (a *loginResponder) noDatabase(user string) error {
	b := a.message(nil, 4060, 11, fmt.Sprintf("Cannot open database \"%s\" requested by the login. The login failed.", a.login.Database))
	return a.sendFailure(a.message(b, 18456, 14, loginFailedText(user)))
}

// refuse rejects a login beyond MaxConnections. The refusal has already been counted.
func (a *loginResponder) refuse() error {
	b := a.message(nil, 17809, 20, fmt.Sprintf("Could not connect because the maximum number of '%d' user connections has already been reached. The system administrator can use sp_configure to increase the maximum value. The connection has been closed.", a.conn.srv.opts.MaxConnections))
	return a.finish(tds.Done{Status: tds.DoneError}.Append(b, a.version))
}

// successResponse returns the response to a successful login, with the tokens in SQL Server's
// order.
func (a *loginResponder) successResponse(packetSize int) []byte {
	b := a.conn.srv.appendPartner(a.greeting(packetSize))
	if features := a.features(); len(features) > 0 {
		b = tds.FeatureExtAck{Features: features}.Append(b)
	}
	return tds.Done{}.Append(b, a.version)
}

func (a *loginResponder) greeting(packetSize int) []byte {
	language := cmp.Or(a.resumed.language, a.login.Language, "us_english")
	database := cmp.Or(a.resumed.database, a.login.Database)
	v, version := a.version, a.conn.srv.opts.Product.Version()
	b := tds.EnvChange{Type: tds.EnvDatabase, New: database, Old: "master"}.Append(nil)
	b = a.message(b, 5701, 10, fmt.Sprintf("Changed database context to '%s'.", database))
	b = tds.EnvChange{Type: tds.EnvSQLCollation, NewBytes: latin1[:]}.Append(b)
	b = tds.EnvChange{Type: tds.EnvLanguage, New: language}.Append(b)
	b = a.message(b, 5703, 10, fmt.Sprintf("Changed language setting to %s.", language))
	b = tds.LoginAck{
		Interface: 1, Version: v, ProgName: progName,
		ProgVersion: [4]byte{version.Major, version.Minor, byte(version.Build >> 8), byte(version.Build & 0xFF)},
	}.Append(b)
	return tds.EnvChange{Type: tds.EnvPacketSize, New: strconv.Itoa(packetSize), Old: strconv.Itoa(tds.DefaultPacketSize)}.Append(b)
}

// recoveryEnabled reports whether session recovery is enabled for this login. It never is with MARS.
func (a *loginResponder) recoveryEnabled() bool {
	if a.conn.mars {
		return false
	}
	_, asked := a.login.Feature(tds.FeatureSessionRecovery)
	return asked && a.version.AtLeast(tds.V74) && !a.conn.srv.opts.NoSessionRecovery
}

// route redirects the client to another server. The client then closes the connection.
func (a *loginResponder) route(to tds.Routing) error {
	b := a.greeting(tds.DefaultPacketSize)
	b = tds.EnvChange{Type: tds.EnvRouting, Routing: to}.Append(b)
	return a.finish(tds.Done{}.Append(b, a.version))
}
