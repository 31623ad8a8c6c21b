// Package savedtables copies the local temporary tables of a server session into memory, and restores them.
package savedtables

import (
	"context"
	"time"
)

// The limits for one client.
const (
	MaxTables   = 64
	MaxBytes    = 8 << 20 // of rows as TDS encodes them, before compression
	MaxDuration = 2 * time.Second
)

// Options are the inputs of Save.
type Options struct {
	// Names are the tables that the client may have created, with their # and without brackets. They only
	// cross-check the server's list, so they may be incomplete or include dropped tables.
	Names []string
	// MaxBytes lowers the limit of the same name, if it is positive.
	MaxBytes int
	// Proved is the Proof of the client's previous copy. Tables that have not changed are not proved again.
	Proved Proof
}

// Proof identifies the definitions and rows of proved tables. It takes 32 bytes for each table.
type Proof [][32]byte

// Copy holds proved copies of all tables of a session. It is immutable.
type Copy struct{}

// Save copies and proves all local temporary tables of the session, and never changes them. An error is a *Failure
// unless the connection is unusable.
func (c Conn) Save(context.Context, Options) (*Copy, error) { return nil, fail(Unsupported, "", "") }

// Restore creates the tables in a session that has none. After an error, the session must be reset.
func (c Conn) Restore(context.Context, *Copy) error { return fail(Unsupported, "", "") }

// SelfCheck tests whether Save can be trusted for this server, login and Format. The session may have tables.
func (c Conn) SelfCheck(context.Context) error { return fail(SelfCheckFailed, "", "") }

// Names returns the names of the tables. There may be none.
func (c *Copy) Names() []string { return nil }

// Size returns the memory that the copy uses, in bytes.
func (c *Copy) Size() int { return 0 }

// Proof returns the value for Options.Proved.
func (c *Copy) Proof() Proof { return nil }

// AppendBinary appends the copy in the form that Decode reads.
func (c *Copy) AppendBinary(dst []byte) ([]byte, error) { return dst, nil }

// Decode reads a copy that another process has encoded.
func Decode([]byte) (*Copy, error) { return nil, fail(Unsupported, "", "") }
