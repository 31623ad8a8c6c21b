package backend

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"time"

	"sluice.internal/sluice.git/internal/netio/dnscache"
)

// Encryption is the encryption mode that is requested from a server.
type Encryption int

// Encryption modes, in rising strictness.
const (
	EncryptOff    Encryption = iota // nothing is encrypted, passwords included
	EncryptLogin                    // only the first packet of the login is encrypted
	EncryptFull                     // the whole session is encrypted
	EncryptStrict                   // TDS 8.0: TLS before anything else
)

// Target is the address of a bucket's server and how to reach it.
type Target struct {
	Bucket  string
	Address string // host:port or host\instance
	// FailoverAddresses are other servers that can become primary, in the form of Address.
	FailoverAddresses []string
	BrowserPort       int // UDP port of SQL Server Browser; 0 means 1434
	// ServerName is the server name in LOGIN7, by which Azure SQL routes the
	// login. The default is the host of Address.
	ServerName string
	Encryption Encryption
	// TLS is used when anything is encrypted. For EncryptFull and EncryptLogin a copy
	// limited to TLS 1.2 is made: TLS 1.3 session tickets do not work with a
	// handshake inside PRELOGIN packets.
	TLS *tls.Config
	// Trusts, if set, limits TLS.InsecureSkipVerify to the hosts for which it returns true. A server can redirect a login,
	// or name its mirror.
	Trusts func(host string) bool
	// CertificateHint, if set, returns a remark on where to get the CA of a rejected certificate, or "".
	CertificateHint func(host string, failure error) string
	// CertificateSettings are named in the advice on a rejected certificate. The default is those of a bucket.
	CertificateSettings CertificateSettings
	// Expiries, if set, records when the servers' certificates expire.
	Expiries *Expiries
	// Forcing, if set, records whether the servers force encryption.
	Forcing *Forcing
	// RSAKeyExchange offers RSA key exchange, for servers that support nothing
	// else.
	RSAKeyExchange bool
	SHA1           bool // SHA-1 signatures are accepted, through a process-wide setting
	// Enclaves caches whether the server has secure enclaves. If it is nil, the
	// server is assumed to have none.
	Enclaves       *Enclaves
	KeepAlive      time.Duration // idle time before TCP keep-alive probes, unless DeadServerTimeout is set; 0 leaves it to the system
	ConnectTimeout time.Duration // covers the dial, TLS and login together
	// ServerKeepAlive is how long the server keeps a connection whose peer is unreachable.
	//
	// Unanswered is called if the server has not answered a close within one second. It runs before
	// the close returns, and must arrange a call of Ending.Wait. Unless both fields are set, the
	// connection is reset instead.
	ServerKeepAlive time.Duration
	Unanswered      func(*Ending)
	CleanTimeout    time.Duration
	// Learnt caches the servers' detected behavior. If it is nil, each login detects
	// the behavior again.
	Learnt *Learnt
	// ShareDatabases makes each login in transaction pooling test whether its
	// connections can be shared across databases; see Answer.Shareable.
	ShareDatabases bool
	// SkipResetCheck trusts the server's reset without testing it.
	SkipResetCheck bool

	// DeadServerTimeout is how long a server may leave packets unacknowledged before its
	// connections are aborted; 0 leaves that to KeepAlive and the system. See also SuspectAfter.
	DeadServerTimeout time.Duration
	// Servers tracks which server is primary for each database. If it is nil, each
	// login starts at Address.
	Servers *Servers
	// Census enforces the connection limit of each server. If it is nil, connections
	// are not counted by server.
	Census *Census
	// Places records where connections lead. It may be nil.
	Places *Places
	// LookupHost resolves host names. The default is the system's resolver.
	LookupHost func(ctx context.Context, host string) ([]string, error)
	// DNSCache shares lookups among dials and among a node's targets, which must have the same LookupHost. If it is
	// nil, each dial looks its host name up.
	DNSCache *dnscache.Cache
	// DialContext, if set, replaces the TCP handshake, for tests in virtual time. Its connections must
	// have the methods of simulatedSocket.
	DialContext func(ctx context.Context, network, address string) (net.Conn, error)
	// LoggedIn, if set, is called after a login attempt with the server's address and @@SERVERNAME,
	// which may be "".
	LoggedIn func(remote, name string)
	// Connecting, if set, is called before a connection is made to a TCP port.
	Connecting func(port int)
	// LoopMark detects an address that leads back to the proxy; see tds.ClientHandshake.
	LoopMark uint32
	// Spare, if set, is the connection that Dial tries first. Such a Target serves only one Dial.
	Spare *Spare
	// DetectRecovery makes Dial log in to master if it cannot open a database, to find out whether that database is
	// recovering; see ErrRecovering.
	DetectRecovery bool
	// MasterLogins, if set, makes Dial try a rejected password in master, to find out whether the database is in
	// transition; see LoginError.Master. Set it only for a password that the server has accepted before.
	MasterLogins *MasterLogins
	// AfterFailure means that the previous login found the server or the database unavailable. On Linux,
	// Dial then repeats its TCP handshakes sooner if the host name has several addresses.
	AfterFailure bool
	// Progress, if set, is called when a step of Dial completes: the TCP handshake, the TDS
	// handshake, or the login. It must not block.
	Progress func()

	// mayScout lets the connection exceed the limit in order to learn the server's name. Only Dial reads
	// that name, so only Dial sets it; see census.Entry.MayDial.
	mayScout bool
	socket   *dialSocket // set by Dial and NewSpare

	// The remaining fields are set by Search for one attempt.
	alternate bool // this attempt uses another server than the configured Address
	// origin is the configured address that has led to Address, or "" if Address is configured itself.
	origin         string
	searching      bool // the search covers more than one server
	untriedServers int  // number of servers that have not been tried yet
	redirected     bool // the attempt has followed a routing redirect
}

func (t *Target) reportProgress() {
	if t.Progress != nil {
		t.Progress()
	}
}

// LoginName is the server's name in a LOGIN7.
func (t *Target) LoginName() string { return cmp.Or(t.ServerName, hostOf(t.Address)) }
