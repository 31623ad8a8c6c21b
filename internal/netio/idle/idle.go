// Package idle watches many idle connections from one goroutine. It detects the next request of an
// idle client, and a server that closes an unused connection. This saves a goroutine per connection,
// whose stack would be half of an idle session's memory.
package idle

// Event is the condition that a Poller waits for on a connection.
type Event uint8

// The events. A closed connection triggers both.
const (
	Readable Event = iota // there is something to read
	HungUp                // the peer has closed the connection, even if unread data remains
)

// Owner is notified of a connection's event.
type Owner interface {
	// Happened is called by the Poller's goroutine and must not block.
	Happened()
}

// Func adapts a function to the Owner interface.
type Func func()

// Happened implements Owner.
func (f Func) Happened() { f() }

// Ticket identifies a connection that a Poller watches. The zero Ticket identifies none.
type Ticket struct{ key, fd int32 }
