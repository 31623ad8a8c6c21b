package passed

// Tables are the saved #tables of a client. They hold the finished requests of a restore, so the receiver sends exactly
// what the sender has proved. Version 0.20.0 declines a client that has any.
type Tables struct {
	Copy TableCopy
	// Statements has, by name of table, the digest of the statement that has created it.
	Statements map[string]string `json:",omitempty"`
	// The server and login whose self-check the copy relies on.
	Address, Login string
	Product        [4]byte
	// UsedLate has the tables that are restored before a transaction, and AllUsedLate stands for every name.
	UsedLate    []string `json:",omitempty"`
	AllUsedLate bool     `json:",omitzero"`
}

// TableCopy is the serialized form of savedtables.Copy.
type TableCopy struct {
	TDSVersion uint32
	Encryption bool `json:",omitzero"`
	Tables     []Table
}

// Table is one saved table.
type Table struct {
	Name     string
	Features uint8 // a savedtables.Features
	Inserts  uint8 // a savedtables.Inserts

	// The SQL of a restore. In Counter, a NUL stands for the value of the identity counter.
	Create                        string
	Load, Index, Counter, Advance string      `json:",omitzero"`
	Columns                       []byte      `json:",omitempty"` // the COLMETADATA token of each load
	Chunks                        []TableRows `json:",omitempty"`

	// These fields only spare the next save some work, if it finds the same values.
	Digest          []byte
	Measure, Source string
	MaxSize         int64
}

// TableRows are the rows of one bulk load.
type TableRows struct {
	Count, Size int    // Size is before compression
	Data        []byte // ROW tokens, compressed with DEFLATE
	Digest      []byte // SHA-256, before compression
}
