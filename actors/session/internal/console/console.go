// Package console serves clients that log in to the node itself. It speaks enough TDS for any
// driver to send text commands, and leaves their meaning to an Operator.
package console

import (
	"context"
	"sync/atomic"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Console answers clients that log in to the node itself. They get no backend,
// are not counted as clients and not drained.
type Console interface {
	// Serves reports whether a login is for the console.
	Serves(l *tds.Login7) bool
	// Open authenticates a login, given its session's ID and its client's address. It returns nil to
	// reject the login.
	Open(l *tds.Login7, id actor.ID, from string) Operator
}

// Operator is a client that has logged in to the console. Its methods are called by one goroutine at a time.
type Operator interface {
	// Run carries out the commands of a batch, which may take a while. ctx ends when the client cancels the request,
	// or the node ends the session.
	Run(ctx context.Context, batch string) Answer
	// Reset is called when the client resets its connection.
	Reset()
}

// Answer is the outcome of a batch: its results in order, and possibly an error.
type Answer struct {
	Results []Result
	Err     *refusal.Error
	// After, if not nil, is called once the response is being sent.
	After func()
	// Nodes has each node's result for a FLEET command that ended in Err. SQL clients do not get it.
	Nodes *Result
	// Outcomes has each name's result for a command with a list of names that ended in Err. SQL clients
	// get it after the error, because many drivers miss an error that follows rows.
	Outcomes *Result
}

// Result is a result set, a message, or both.
type Result struct {
	Columns []tds.ResultColumn
	Rows    [][]any
	Message string
	LeftOut int // number of rows omitted from Rows; Message reports them
}

// service is the client.Service of a console client.
type service struct {
	client.NoService
	conn           *client.Conn
	operator       Operator
	requestBuf     []byte // payload of the request that is being read
	tooLong        bool   // that request exceeds maxRequest, and its rest is discarded
	statements     map[int32]string
	lastHandle     int32
	lastDescriptor uint64                  // descriptor of the last transaction; transactions have no effect
	request        atomic.Pointer[request] // the latest request
}

// request is a message that the console is answering, or has answered.
type request struct {
	ctx       context.Context
	interrupt context.CancelFunc
	ended     chan struct{} // closed once the response has been sent
}

// Serve answers a login that Console.Open has accepted. product is the SQL Server version that
// the node claims to be.
func Serve(conn *client.Conn, op Operator, login *tds.Login7, product tds.ProductVersion) {
	size := int(login.PacketSize)
	if size < tds.MinPacketSize || size > tds.DefaultPacketSize {
		size = tds.DefaultPacketSize
	}
	conn.Serve(&service{conn: conn, operator: op})
	conn.Accept(client.Acceptance{Tokens: loginResponse(conn.Host().Node, product, login, size).Append(nil, login), PacketSize: size})
}

// Traits implements client.Service.
func (*service) Traits() client.Traits { return client.Traits{AnyMessage: true, Console: true} }

// ClientLost implements client.Service. A running batch finishes first: its client may have closed only
// the sending half of the connection, or may not want to wait for the response.
func (p *service) ClientLost(err error, _ bool) {
	if r := p.request.Load(); r != nil {
		<-r.ended
	}
	p.conn.Close(bucket.Unused, client.ClientLost(err))
}

// Interrupt implements client.Service.
func (p *service) Interrupt(bool) {
	if r := p.request.Load(); r != nil {
		r.interrupt()
	}
}

// loginResponse returns the login response. It imitates SQL Server's, because drivers check the product
// and its version.
func loginResponse(node string, p tds.ProductVersion, l *tds.Login7, packetSize int) *backend.Answer {
	v, err := l.Version.Normalize()
	if err != nil {
		v = tds.V71
	}
	info := func(number int32, text string) *tds.ServerError {
		return &tds.ServerError{Number: number, State: 1, Class: 10, Text: text, Server: node, Line: 1}
	}
	return &backend.Answer{
		Ack: tds.LoginAck{
			Interface: 1, Version: v, ProgName: "Microsoft SQL Server\x00\x00",
			ProgVersion: [4]byte{p.Major, p.Minor, byte(p.Build >> 8), byte(p.Build)},
		},
		Database: l.Database, Language: "us_english", Collation: tds.DefaultCollation(), PacketSize: packetSize,
		Infos: []*tds.ServerError{
			info(5701, "Changed database context to '"+l.Database+"'."),
			info(5703, "Changed language setting to us_english."),
		},
		Features: []tds.Feature{{ID: tds.FeatureUTF8Support, Data: []byte{1}}},
	}
}
