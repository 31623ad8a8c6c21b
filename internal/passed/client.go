// Package passed defines the state with which an idle client passes from one process of a node to the
// next, in an upgrade or a rollback. The package that owns a part of the state exports and imports that
// part, and rejects values that it does not know.
//
// The names and numbers of all fields must stay compatible between releases. A new field needs the option
// omitzero, so that an older release declines only the clients for which the field is set. The field's
// zero value must be right for a client of an older release. Any other change needs a new Version.
package passed

import "time"

// Client is the whole state of a client that has no backend. Times are offsets from the start of its
// connection.
type Client struct {
	Version     int
	Connection  Connection
	MARS        *MARS `json:",omitzero"`
	Login       Login
	Identity    *Identity `json:",omitzero"` // nil for a login with a password
	Session     Session
	Handles     Handles
	Transaction Transaction `json:",omitzero"`
	Incomplete  *Incomplete `json:",omitzero"`
	Resets      Resets      `json:",omitzero"`
	Recovery    *Recovery   `json:",omitzero"`
	SPIDAlias   *SPIDAlias  `json:",omitzero"`
}

// SPIDAlias is the number that a client sees as its @@SPID, and what the client has done with it.
type SPIDAlias struct {
	Number                           uint16
	Lost, FetchedByProgram, SentBack bool `json:",omitzero"`
	// Low marks a number below 10,000. Version 0.20.0 would take it for lost, so this field makes it decline the client.
	Low bool `json:",omitzero"`
}

// Connection describes the client's handshake and its activity since.
type Connection struct {
	Address                                      string // the client's own IP address and port
	User, UserAlias, Database, App, Host, Server string
	Bucket, BucketServer                         string
	CertificateRule                              string // the rule that the client's certificate has met
	Process, TDSVersion                          uint32
	PacketSize                                   int32
	Security                                     uint8 // a resident.Security: the TLS version and how the client authenticated
	ReadOnly, BeginsByText                       bool
	// NewerFatalStyle is where version 0.20.0 sends the styles above driver.FatalTruncated.
	NewerFatalStyle        uint8 `json:"fatalStyle,omitzero"`
	FatalStyle, DrainStyle uint8

	Age, IdleSince                    time.Duration
	Idle, Busy, InTransaction, Pinned time.Duration // totals
	TransactionSince                  time.Duration // only for a released transaction
	Requests, BytesIn, BytesOut       uint64
	LastStep                          uint8 // a drain.Step: whether the last request only began or ended a transaction
	Stateful                          bool

	Places Places `json:",omitzero"`
}

// Places are the databases that a client uses besides the one that its login names.
type Places struct {
	All                  []Place
	HasHome              bool
	Current              string
	FinishingTransaction uint64
}

// Place is the serialized form of a gate.Place: one such database.
type Place struct {
	Name  string
	Local bool
}

// MARS is the state of a client's idle streams.
type MARS struct {
	Framed                  bool
	Streams                 []byte // the open SMP sessions, from smp.State.MarshalBinary
	BranchRan, BranchWrote  bool
	BranchRowCount          uint16
	LostIdentity, LostCount bool
}

// Login is the login that opens the client's backends, and the server's response to it.
type Login struct {
	Stored    []byte // a LOGIN7, with the password
	Mapped    bool   // Stored has configured credentials instead of the client's
	ProcessID uint32

	Defaults                          Settings
	Traits                            Traits `json:",omitzero"`
	Features                          []byte
	Checksum                          uint32
	Protocol                          [3]byte
	ColumnEncryption, SensitivityRank bool
	Recovers, Shareable               bool
	SharesFrom                        uint32 // in seconds
}

// Traits is the serialized form of backend.Traits: the ways in which a server differs from SQL Server.
type Traits struct {
	Silent, Uncounted, OneLevel, Contextless, Keyless, Seedless, Keeps, Lasting, LastingInside bool
}

// Identity is a client that an authenticator has verified.
type Identity struct {
	Name, Alias, Key string
	Foreign          bool
	Groups           []string
	Ticket           *Ticket `json:",omitzero"` // nil for a mapped login
}

// Ticket is the Kerberos ticket with which a node logs in as the client.
type Ticket struct {
	Account   string // the service account for which the ticket is encrypted
	Key, SID  string
	NameType  int32
	Name      []string
	Realm     string
	Expires   time.Time
	Encrypted []byte
}

// Session is what the client's requests have left in its session.
type Session struct {
	Settings Settings `json:",omitzero"`
	Inferred uint16   // a serverstate.Inferred: options inferred from the server's reports
	Values   Values
	// OwnValues and PoolValues are the statement.LoginValues that backends must match, for this client
	// and for all clients with its pool key.
	OwnValues, PoolValues                    uint8
	Announced, NotAnnounced, AnnounceUnknown bool
	Reclaimed                                bool

	Unconverted *Unconverted `json:",omitzero"` // nil: the receiver's configuration applies
	Tables      *Tables      `json:",omitzero"`
}

// Unconverted describes a client to which a reload's stricter pooling settings do not apply yet.
type Unconverted struct {
	Raised uint32 // the client's pins.raise, as a statement.ReasonSet, whose numbers are stable
}

// Settings is the serialized form of statement.Settings. The numbers of options are fixed, because they
// are frozen.
type Settings struct {
	Known, On, Unknown                         uint64 `json:",omitzero"`
	LockTimeout, TextSize, RowCount, CostLimit int32  `json:",omitzero"`
	Isolation, DateFirst, DateFormat           uint8  `json:",omitzero"`
	Deadlock                                   int8   `json:",omitzero"`
	Database, Language, ContextInfo            string `json:",omitzero"`
	Keys                                       []byte `json:",omitempty"`
}

// Values are the values of earlier requests, such as @@IDENTITY.
type Values struct {
	Identities                           *[2]IdentityValue `json:",omitzero"`
	Requests                             uint64            // the upper half has the cursor values; see package lastvalues
	Writes                               uint32
	PastEffects                          uint32 // statement.Effects
	RowCount                             uint16 // a query.RowCount: @@ROWCOUNT plus one, or 0 if it is unknown
	TooManyRows, Failed, Raised, Refused bool   `json:",omitzero"`
	Saved                                uint32 `json:",omitzero"` // @@ERROR if Failed is set, and otherwise a row count that cannot be restored
}

// IdentityValue is SCOPE_IDENTITY() or @@IDENTITY.
type IdentityValue struct {
	Version          uint64
	Value            string
	Unsaved, Partial bool
}

// Handles are the client's prepared statements.
type Handles struct {
	Server     string
	Last       int32
	Statements []Statement `json:",omitempty"`
	Held       []Handle    `json:",omitempty"` // sorted by number
}

// Statement is a prepared statement or cursor. Its texts are UTF-16.
type Statement struct {
	Params, Text           []byte
	NoParams, Call, Cursor bool  `json:",omitzero"`
	Scroll, Concurrency    int32 `json:",omitzero"`
}

// Handle is a prepared statement's handle, as the client knows it.
type Handle struct {
	Number            int32
	Statement         int // an index of Handles.Statements
	Copies            int `json:",omitzero"`
	Database          uint16
	AnsiNulls, Quoted int8
	Columns           []byte `json:",omitempty"` // of a prepared cursor; see tds.Columns.MarshalBinary
}

// Transaction is a deferred or released transaction, which is not open on any server.
type Transaction struct {
	Deferred   bool // the client is in the transaction
	Released   bool // the transaction has read data, and was then ended on the server
	Inspected  bool `json:",omitzero"` // a release after an inspection may have discarded a savepoint
	Descriptor uint64
	Isolation  uint8
	Name       string
}

// Incomplete is the serialized form of unserved.Mark. Without Details, a write of the client's transaction was skipped.
// That transaction may not have begun, or may have ended already.
type Incomplete struct {
	Cause int32 // the number of the request's error, or 0 after a cancel
	// KeepsConnection means that a commit can fail without closing the connection.
	KeepsConnection         bool `json:"restartable,omitzero"`
	Restartable, Savepoints bool
	// No supported version sets Restartable, UnsentWrite or NothingToStore. The last implies that no session state was lost.
	UnsentWrite, NothingToStore bool     `json:",omitzero"`
	Details                     *Skipped `json:",omitzero"`
}

// Skipped has the details of an unserved.Mark.
type Skipped struct {
	Write, State, Read, Autocommit bool // what was skipped
	Retry, StateRetry, Shape       uint64
	Names                          []uint32 `json:",omitempty"`
	Refusals, Abort                uint8

	AllNames, InTransaction, Lock, Opens, Nested, AssumesAbort, Inherited, Refused, Idle bool `json:",omitzero"`

	Identity uint8         `json:",omitzero"` // 1 + the stage of a lost identity, unless Write or Autocommit implies it
	Calls    []SkippedCall `json:",omitempty"`
	// SavepointNames limits Incomplete.Savepoints to the names with these hashes.
	SavepointNames []uint32 `json:",omitempty"`
}

// SkippedCall is a skipped call of procedures that have not been read yet.
type SkippedCall struct {
	Text  string
	Retry uint64
}

// Resets are the resets that the client's driver has asked for.
type Resets struct {
	Count      uint32
	Pending    uint8
	RolledBack uint64
}

// Recovery is the session recovery state that the client was sent.
type Recovery struct {
	Key                              []byte
	Sent                             Settings `json:",omitzero"`
	Sequence                         uint32
	Unrecoverable, Recovered, Resend bool
	PendingReset                     uint8
}
