package savedtables

import (
	"context"
	"errors"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Settings is the SQL with which Save, Restore and SelfCheck begin. They leave these options set, or after a failure
// in an unknown state, so the caller must then restore the client's own. They also overwrite @@ROWCOUNT and @@ERROR,
// and may overwrite the identity values; see Inserts.
const Settings = "SET IMPLICIT_TRANSACTIONS OFF SET NOCOUNT OFF SET ANSI_NULLS ON SET ANSI_PADDING ON " +
	"SET NO_BROWSETABLE OFF SET FORCEPLAN OFF SET ROWCOUNT 0 SET TEXTSIZE 2147483647\n"

// ErrInterrupted is how a Server reports that it has canceled a request, or has not sent it. The connection must
// still be usable.
var ErrInterrupted = errors.New("savedtables: interrupted")

// Server sends requests in one server session. Only Restore allows an open transaction there.
type Server interface {
	// Run sends a request, and returns the payload of the whole response, including any ERROR tokens. It
	// returns at most Request.Keep bytes, and sets truncated if there were more. The payload must stay valid.
	//
	// If ctx ends, or for a reason of its own, Run may cancel a request whose Kind is Cancelable, and return
	// ErrInterrupted. Any other error means that the connection is unusable.
	//
	// The server waits for a request of type tds.PacketBulkLoad. Run must send either that request or an attention.
	Run(ctx context.Context, r Request) (payload []byte, truncated bool, err error)
}

// Request is a message for a Server.
type Request struct {
	Kind roundtrip.Kind
	Type tds.PacketType // tds.PacketSQLBatch or tds.PacketBulkLoad
	Body []byte         // valid only until Run returns
	Keep int            // the maximum size of the response in bytes

	Inserts Inserts
}

// Inserts says how a request may change @@IDENTITY and SCOPE_IDENTITY().
type Inserts uint8

// The kinds of inserts.
const (
	NoInserts       Inserts = iota
	PlainInserts            // the values may become NULL
	IdentityInserts         // the values may become numbers
)

// Format is what a connection has negotiated about the layout of rows.
type Format struct {
	Version    tds.Version
	Encryption bool // the server has acknowledged tds.FeatureColumnEncryption
}

// Conn is a server session whose tables are saved or restored.
type Conn struct {
	Server Server
	Format Format
}
