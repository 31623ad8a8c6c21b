package bucket

import (
	"errors"
	"net"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// epoch is the start time of these tests' clocks.
var epoch = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)

var (
	errDial                = errors.New("connection refused")
	errUnreachable         = &backend.DialError{Stage: backend.StageConnect, Err: errDial}
	errHung                = &backend.DialError{Stage: backend.StageLogin, Err: errDial}
	errDatabaseUnavailable = refusedWith(40613)
	errPassword            = &backend.LoginError{Errors: []*tds.ServerError{{Number: 18456, State: 1, Class: 14, Text: "Login failed."}}}
	errDatabase            = &backend.LoginError{Errors: []*tds.ServerError{
		{Number: 4060, State: 1, Class: 11, Text: "Cannot open database."}, {Number: 18456, State: 1, Class: 14, Text: "Login failed."},
	}}
)

// request returns a session's connection request for the given user and database.
func request(id actor.ID, user, database, password string) *Request {
	r := &Request{
		Session:     id,
		Key:         backend.Key{User: user, Database: database},
		Login:       &tds.Login7{UserName: user, Database: database, Password: password},
		cancelWatch: func() {},
	}
	copy(r.Digest[:], password)
	return r
}

// deadSocket is a connection that is never read or written.
type deadSocket struct{ net.Conn }

func (deadSocket) Close() error { return nil }

func newConn(k backend.Key, born time.Time) *backend.Conn {
	return &backend.Conn{Net: deadSocket{}, Key: k, Born: born}
}
