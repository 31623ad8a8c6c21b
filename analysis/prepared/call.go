package prepared

import "sluice.internal/sluice.git/tds"

// Request is a parsed RPC message, as Inspect returns it.
type Request struct {
	// First is the first call, and More holds those after batch separators.
	First Call
	More  []Call
	// Whole is false if only the beginning of the message was inspected. The last
	// call may then be truncated (Call.Cut), and more calls may follow.
	Whole   bool
	Headers tds.AllHeaders
	// Open means that a transaction is open, even if Headers has no transaction descriptor.
	Open bool

	version tds.Version
	err     error
	pinned  *Cache // the pinned connection's cache, as passed to Decide
}

// Len is the number of calls.
func (r *Request) Len() int { return 1 + len(r.More) }

// At returns call i.
func (r *Request) At(i int) *Call {
	if i == 0 {
		return &r.First
	}
	return &r.More[i-1]
}

// Call is one procedure call of an RPC message. Slices alias the message;
// offsets count from the start of its payload.
type Call struct {
	// Proc is the ID of a well-known procedure, even if the message calls it by name. It
	// is 0 for all other procedures.
	Proc tds.ProcID
	// Name is the procedure name in UTF-16LE, or nil if a procedure ID was sent.
	Name []byte
	// Options are the option flags, and OptionsAt is their offset.
	Options   uint16
	OptionsAt int
	// Handle is the first parameter of sp_execute, sp_unprepare, sp_prepare, sp_prepexec
	// and the cursor procedures.
	Handle Handle
	// Params is the parameter declaration and Stmt the SQL text of sp_prepare,
	// sp_prepexec, sp_executesql and the cursor procedures that take a text. For
	// sp_prepexecrpc, Stmt is the ODBC call.
	Params, Stmt Text
	// Scroll and Concur are the options of a cursor that is prepared.
	Scroll, Concur int32
	// ValuesAt is the offset of the first parameter that follows the handle,
	// declaration, text and options.
	ValuesAt int
	// End is the offset just past the call's last parameter.
	End int
	// Cut means that the call may continue beyond the inspected bytes.
	Cut bool

	hasUnusualParam    bool // a leading parameter has a type or name that drivers do not send
	mayBeServerHandle  bool // Handle may be a server handle of the pinned connection
	handleOut          bool // Handle is an output parameter
	tooLong            bool // the statement to prepare exceeds maxUntranslatedBytes
	untranslatedReason Pin  // for a call that prepares, why the client gets the server's handle; "" if it does not
	act                action
	stmt               *Statement // the statement that Handle refers to, if act is actRun
}

// start is the offset of the call's first byte.
func (c *Call) start() int {
	if c.Name == nil {
		return c.OptionsAt - 4 // 4 bytes for the 0xFFFF marker and the procedure ID
	}
	return c.OptionsAt - 2 - len(c.Name)
}

// sentOptions returns the option flags to send to the server: the client's, without those that suppress metadata.
func (c *Call) sentOptions() uint16 { return c.Options &^ (tds.RPCNoMetadata | tds.RPCReuseMetadata) }

// HandleKind classifies the parameter in a handle's position.
type HandleKind byte

// Kinds of handles.
const (
	HandleNone  HandleKind = iota // no such parameter
	HandleInt                     // a four-byte integer, which can be overwritten in place
	HandleNull                    // NULL or left to its default
	HandleOther                   // a value of another type
)

// Handle is an RPC parameter that carries a statement or cursor handle.
type Handle struct {
	Kind  HandleKind
	Value int32
	At    int // offset of the value; set only for HandleInt
}

// Text is an RPC parameter that carries text.
type Text struct {
	UTF16   []byte
	Present bool // the parameter was sent, as text or NULL
	Null    bool
}
