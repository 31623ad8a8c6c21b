package catalogconn

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// conn is a leased connection.
type conn struct {
	governor bucket.Ref
	self     actor.Ref[struct{}]
	key      backend.Key // the key with which the connection was requested
	lease    *bucket.Lease
	backend  *backend.Conn
	broken   bool
}

// Serves implements storedcode.Conn. With failover hosts, each database may have its own server.
func (c *conn) Serves(l storedcode.Login, database string) bool {
	login, ok := l.(Login)
	usable := !c.broken && !c.backend.Retired()
	return ok && usable && c.backend.Key.Server == "" && login.Key(database).Login() == c.key.Login()
}

// ServerAddress implements inspect.ServerConn.
func (c *conn) ServerAddress() string { return c.backend.Net.RemoteAddr().String() }

// Query implements storedcode.Conn.
func (c *conn) Query(ctx context.Context, query storedcode.Query) (rows []string, err error) {
	return c.query(ctx, takeOver(c.backend), query)
}

func (c *conn) query(ctx context.Context, status tds.Status, query storedcode.Query) (rows []string, err error) {
	b, resets := c.backend, status == tds.StatusReset
	c.broken = true
	payload, err := c.exchange(ctx, status, storedcode.Batch(query))
	switch {
	case err != nil:
		return nil, err
	case payload == nil:
		c.broken = resets // the acknowledgement was discarded with the response
		return nil, storedcode.ErrTooLong
	case resets && !acknowledgesReset(payload, b.Version):
		return nil, storedcode.ErrNotReset
	}
	encryption := slices.ContainsFunc(b.Answer.Features, func(f tds.Feature) bool {
		return f.ID == tds.FeatureColumnEncryption && len(f.Data) > 0 && f.Data[0] > 0
	})
	rows, err = tds.Texts(payload, b.Version, encryption)
	const fatal = 20 // from this severity on, the server closes the connection
	if refused, ok := errors.AsType[*tds.ServerError](err); ok {
		c.broken = refused.Class >= fatal
		return nil, err
	}
	if errors.Is(err, tds.ErrNotScalar) {
		c.broken = false
		return nil, storedcode.ErrNoResult
	}
	c.broken = err != nil
	return rows, err
}

// Query runs a catalog query on a connection that no bucket owns, as storedcode.Conn does.
func Query(ctx context.Context, b *backend.Conn, query storedcode.Query) (rows []string, err error) {
	return (&conn{backend: b}).query(ctx, 0, query)
}

// exchange runs a batch and returns its response, nil if that is too long to keep.
func (c *conn) exchange(ctx context.Context, status tds.Status, batch string) (payload []byte, err error) {
	socket := c.backend.Net
	stop := context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Unix(1, 0)) })
	if err = c.send(status, batch); err == nil {
		payload, err = readResponse(socket, storedcode.MaxResponse)
	}
	if !stop() {
		cancel(socket)
		return nil, fmt.Errorf("the server did not answer: %w", ctx.Err())
	}
	return payload, err
}

// sendBuffers are reused, because encoding the long catalog queries would otherwise be a large part of
// a node's allocations.
type sendBuffers struct{ payload, packets []byte }

var sendBufferPool = sync.Pool{New: func() any { return new(sendBuffers) }}

func (c *conn) send(status tds.Status, batch string) error {
	b := sendBufferPool.Get().(*sendBuffers)
	defer sendBufferPool.Put(b)
	b.payload = tds.SQLBatch{Text: batch}.Append(b.payload[:0], c.backend.Version)
	b.packets = tds.AppendMessage(b.packets[:0], tds.PacketSQLBatch, status, 0, c.backend.Answer.PacketSize, b.payload)
	_, err := c.backend.Net.Write(b.packets)
	return err
}

// cancel sends an attention on a connection that is about to be closed. A server that is busy with
// a query may not notice the close, and the connection would go on counting towards the limit.
func cancel(socket net.Conn) {
	if socket.SetWriteDeadline(time.Now().Add(time.Second)) == nil {
		_, _ = socket.Write(tds.AppendAttention(nil))
	}
}

// Release implements storedcode.Conn. If the next client's reset would not suffice, it cleans the
// connection first, so that the next request finds it idle instead of opening another.
func (c *conn) Release() {
	how := bucket.Unused
	switch {
	case c.broken:
		how = bucket.Broken
	case c.backend.SingleClient():
		how = bucket.Used // makes the governor close the connection
	case c.backend.Key.Catalog, resetSuffices(c.backend):
	case c.backend.Clean(context.Background()) != nil:
		how = bucket.Broken
	}
	_ = c.governor.TellHere(bucket.Release{Session: c.self.ID(), Lease: c.lease, How: how}) // on failure, the governor's death watch frees the lease
	c.self.Stop(nil)
}
