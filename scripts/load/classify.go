package load

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/internal/refusal"
)

// Class is the kind of error a client received.
type Class string

// Classes of errors.
const (
	Busy    Class = "busy"    // a documented Sluice error that reports a lack of capacity
	Refused Class = "refused" // any other documented Sluice error
	SQL     Class = "sql"     // an error of the SQL server
	Network Class = "network" // the connection was refused, was closed or timed out
	Other   Class = "other"
)

// Failure is the key by which errors are counted: the error's number or text,
// and the kind of operation.
type Failure struct {
	Class  Class  `json:"class"`
	Number int32  `json:"number,omitempty"` // number of the first error the server sent; 0: none
	Text   string `json:"text"`
	Kind   Kind   `json:"kind"`
}

// ErrWrong means that a client did not read back the data that it had written.
var ErrWrong = errors.New("wrong answer")

// classify converts an error to the Failure under which it is counted. Errors with the same cause
// get the same short text, so that they are counted together. The text of a SQL Server error or an
// unrecognized error can vary.
func classify(err error) Failure {
	var e mssql.Error
	if errors.As(err, &e) {
		return OfServer(e)
	}
	if text, ok := OfNetwork(err); ok {
		return Failure{Class: Network, Text: text}
	}
	if errors.Is(err, sql.ErrConnDone) {
		return Failure{Class: Network, Text: connectionClosed}
	}
	return Failure{Class: Other, Text: err.Error()}
}

const connectionClosed = "connection closed"

// OfNetwork reports whether a client-side error is a network error, and returns a text that is
// identical for the same cause.
func OfNetwork(err error) (text string, ok bool) {
	var op *net.OpError
	switch {
	case errors.Is(err, context.DeadlineExceeded), isTimeout(err):
		return "no answer in time", true
	case errors.As(err, &op) && op.Op == "dial":
		return "connection refused", true
	case errors.Is(err, driver.ErrBadConn), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed), errors.As(err, &op):
		return connectionClosed, true
	}
	for _, s := range []string{"EOF", "connection reset", "broken pipe"} {
		if strings.Contains(err.Error(), s) {
			return connectionClosed, true // the driver does not always wrap the underlying error
		}
	}
	return "", false
}

func isTimeout(err error) bool {
	var t interface{ Timeout() bool }
	return errors.As(err, &t) && t.Timeout()
}

// OfServer describes an error that the node or the SQL server has sent.
func OfServer(e mssql.Error) Failure {
	c := refusal.Cause(e.Number)
	if c < refusal.Internal || int(c-refusal.Internal) >= len(refusal.All()) {
		return Failure{Class: SQL, Number: e.Number, Text: e.Message}
	}
	f := Failure{Class: Refused, Number: e.Number, Text: fmt.Sprintf("%s: %s", c, c.Describe().Text)}
	switch c {
	case refusal.PoolExhausted, refusal.QueueTimeout, refusal.QueueFull, refusal.Overloaded:
		f.Class = Busy
	}
	return f
}

// keepsConnection reports whether a connection is still usable after an error.
func keepsConnection(err error) bool {
	var e mssql.Error
	if !errors.As(err, &e) || e.Class >= 20 {
		return false
	}
	if refusal.Cause(e.Number) == refusal.BackendUnavailable { // below class 20, only the request has failed
		return true
	}
	f := OfServer(e)
	return f.Class != Busy && f.Class != Refused || !refusal.Cause(e.Number).Describe().Closes
}
