package backend

import (
	"cmp"
	"context"
	"crypto/tls"
	"time"
)

// Encryption is what is asked of a server.
type Encryption int

// Encryption modes, in rising strictness.
const (
	EncryptOff    Encryption = iota // nothing is encrypted, passwords included
	EncryptLogin                    // the first packet of the login only
	EncryptFull                     // the whole session
	EncryptStrict                   // TDS 8.0: TLS before anything else
)

// Target is the address of a bucket's server and how to reach it.
type Target struct {
	Bucket  string
	Address string // host:port or host\instance
	// FailoverAddresses are other servers that can become primary, in the form of Address.
	FailoverAddresses []string
	BrowserPort       int // UDP port of SQL Server Browser; 0: 1434
	// ServerName is what the login calls the server, by which Azure SQL finds it;
	// empty: the host of Address.
	ServerName string
	Encryption Encryption
	// TLS is used when anything is encrypted. For EncryptFull and EncryptLogin
	// a copy limited to TLS 1.2 is made: session tickets of 1.3 do not fit the
	// wrapped handshake.
	TLS *tls.Config
	// RSAKeyExchange offers it to servers that have nothing else.
	RSAKeyExchange bool
	SHA1           bool // signatures with it are accepted, by a switch of the process
	// Enclaves learns whether the server has secure enclaves; nil: none that a
	// client of pooled connections would use.
	Enclaves       *Enclaves
	KeepAlive      time.Duration // interval of TCP keep-alive probes; 0 leaves it to the system
	ConnectTimeout time.Duration // for all of dial, TLS and login
	// ServerKeepAlive is how long the server keeps a connection whose peer it
	// cannot reach. Unanswered is told of connections that are closed here and
	// may be open there, before what closed them returns; it must see to it that
	// their Wait is called. Without both, a second's silence counts as the end.
	ServerKeepAlive time.Duration
	Unanswered      func(*Ending)
	CleanTimeout    time.Duration
	// Learnt is what is known of the servers; nil: each login finds out for itself.
	Learnt *Learnt
	// ShareDatabases makes logins of transaction pooling find out Answer.Shareable.
	ShareDatabases bool
	// SkipResetCheck trusts the server's reset without testing it.
	SkipResetCheck bool

	// DeadServerTimeout is how long a server may leave packets unacknowledged before its
	// connections are aborted; 0 leaves that to KeepAlive and the system.
	DeadServerTimeout time.Duration
	// Servers remembers where the databases are; nil: each login starts at Address.
	Servers *Servers
	// Census admits each connection to its server; nil: connections are not counted by server.
	Census *Census
	// LookupHost resolves host names; nil: the system's resolver does.
	LookupHost func(ctx context.Context, host string) ([]string, error)
	// Connecting, if set, is called before a connection is made to a TCP port.
	Connecting func(port int)

	// These are set by Search for one attempt.
	alternate  bool // Address is not the configured one
	searching  bool // there are other servers
	othersLeft int  // that have not been tried yet
}

// LoginName is the server's name in a LOGIN7.
func (t *Target) LoginName() string { return cmp.Or(t.ServerName, hostOf(t.Address)) }
