package sandbox

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// ErrOptions means that an option has a value the server cannot work with.
var ErrOptions = errors.New("sandbox: invalid option")

// Encryption is the server's side of the encryption negotiation (MS-TDS 2.2.6.5).
type Encryption int

// Encryption settings.
const (
	// EncryptionOn lets the client choose to encrypt nothing, the login only, or
	// everything. This is what SQL Server does unless "Force Encryption" is set.
	EncryptionOn Encryption = iota
	// EncryptionOff responds with NOT_SUP, like a server without a certificate.
	EncryptionOff
	// EncryptionRequired encrypts everything or ends the connection.
	EncryptionRequired
)

// ParseEncryption reads "on", "off" or "required".
func ParseEncryption(s string) (Encryption, error) {
	switch strings.ToLower(s) {
	case "on", "":
		return EncryptionOn, nil
	case "off":
		return EncryptionOff, nil
	case "required":
		return EncryptionRequired, nil
	}
	return 0, fmt.Errorf("%w: encryption %q, want on, off or required", ErrOptions, s)
}

func (e Encryption) offer() tds.Offer {
	switch e {
	case EncryptionOff:
		return tds.OfferNone
	case EncryptionRequired:
		return tds.OfferRequired
	}
	return tds.OfferOptional
}

func (e Encryption) String() string {
	switch e {
	case EncryptionOff:
		return "off"
	case EncryptionRequired:
		return "required"
	}
	return "on"
}

// Login is a SQL login of the server.
type Login struct {
	Password string // empty: only an empty password is accepted
	Database string // default database; empty: the first of Options.Databases
	// ExecuteOnly hides the definitions of modules, as the lack of VIEW DEFINITION does.
	ExecuteOnly bool
	// HideTables omits tables and views from the catalog views, with their triggers and
	// constraints, as for a login that has no permission on them. Queries still work.
	HideTables bool
	// Master is the login's level of access to master; the default is full access.
	Master tsql.MasterAccess
}

// SSPI makes the server accept Windows Authentication with a fixed one-round exchange. It sends
// Challenge, and accepts Reply (any response if Reply is empty) as proof that the client is User.
type SSPI struct {
	User      string
	Database  string
	Challenge []byte
	Reply     []byte
	// Verify, if not nil, replaces the fixed exchange, because Kerberos needs only the token in
	// LOGIN7. state is nil without TLS. A reply is sent in a message of its own.
	Verify func(token []byte, state *tls.ConnectionState) (user string, reply []byte, err error)
}

// Options configure a Server. The zero value is a server on a free port of
// 127.0.0.1 with the login sa (no password) and the databases master and tempdb.
type Options struct {
	Addr       string  // host:port to listen on; default 127.0.0.1:0
	ServerName string  // @@SERVERNAME and the server name in messages; default SANDBOX
	Product    Product // the server to emulate; default SQL Server 2022
	Logins     map[string]Login
	Contained  []ContainedUser // contained database users
	Databases  []string        // in addition to master and tempdb, which always exist

	// MaxConnections is the largest number of sessions logged in at a time;
	// logins past it get error 17809 and are closed. 0 means no limit.
	MaxConnections int
	// LoginDelay delays the response to each login.
	LoginDelay time.Duration
	// RefusesHost, if set, acts like a logon trigger at a login: it selects the host names that get error 17892.
	RefusesHost func(hostName string) bool
	// LoginTimeout bounds the time from accept to LOGIN7; default 15 s.
	LoginTimeout time.Duration

	Encryption Encryption
	// OnLogin7, if set, is called for each LOGIN7 with the time at which the connection's PRELOGIN
	// and TLS handshakes ended. Connections call it concurrently.
	OnLogin7 func(user string, greeted time.Time)
	// NoStrict refuses TDS 8.0, in which TLS comes before PRELOGIN.
	NoStrict bool
	// Certificate is the server's TLS certificate; if nil, a self-signed one is generated.
	Certificate *tls.Certificate
	// PacketSizeMax is the largest packet size granted, in bytes; default 32,767.
	PacketSizeMax int

	// SSPI allows integrated logins; nil refuses them with error 18452.
	SSPI *SSPI
	// Entra allows logins with an access token; nil refuses them with error 18456.
	Entra *Entra
	// ReadOnlyRouting (host:port) is where logins with read-only intent are sent by
	// ENVCHANGE 20; empty disables routing.
	ReadOnlyRouting string
	// NoSessionRecovery emulates a server before 2014, or Babelfish, which does not acknowledge the
	// feature.
	NoSessionRecovery bool
	// NoMARS makes the server decline MARS, as Azure Synapse does.
	NoMARS bool
	// SchemaLocks makes uncommitted DDL lock definitions; see tsql.Options.
	SchemaLocks bool
	// RowLocks makes reads, writes and ALTER TABLE wait for each other's locks; see tsql.Options.
	RowLocks bool
	// OnAttention, if set, is called when an attention arrives for a running request. The request continues until
	// the call returns, so a test can let it complete first. Sessions call it concurrently.
	OnAttention func(spid int)
	// OnRollback reports what each rolled back transaction had done; see tsql.Options.
	OnRollback func(batch string, effects []string)

	// KeepEvents is the number of latest events that Events returns; 0 keeps none.
	KeepEvents int
	// Listen, if not nil, configures the listener and its TCP keep-alive. Go's default is longer
	// than SQL Server's.
	Listen *net.ListenConfig
	// NewListener, if not nil, replaces Listen.Listen, for example to listen in memory.
	NewListener func(ctx context.Context, network, address string) (net.Listener, error)
	// Link, if not nil, is the simulated network link that every connection passes through.
	Link *Link
	// Engine replaces the T-SQL engine. The server closes it.
	Engine Engine
	// ReplicaOf, if not nil, is a server whose databases this one shares, as a
	// synchronous replica does. Close the replica first.
	ReplicaOf *Server
	Logger    *slog.Logger

	routing tds.Routing // parsed from ReadOnlyRouting
}

// withDefaults validates o and returns a copy with the defaults filled in.
func (o Options) withDefaults() (Options, error) {
	if o.Addr == "" {
		o.Addr = "127.0.0.1:0"
	}
	if o.ServerName == "" {
		o.ServerName = "SANDBOX"
	}
	if o.LoginTimeout == 0 {
		o.LoginTimeout = 15 * time.Second
	}
	if o.PacketSizeMax == 0 {
		o.PacketSizeMax = tds.MaxPacketSize
	}
	var listen net.ListenConfig
	if o.Listen != nil {
		listen = *o.Listen
	}
	listen.SetMultipathTCP(false) // MPTCP sockets do not support the packet filter that Vanish needs
	if o.NewListener == nil {
		o.NewListener = listen.Listen
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.NewTextHandler(io.Discard, nil))
	}
	if len(o.Logins) == 0 {
		o.Logins = map[string]Login{"sa": {}}
	}
	if o.PacketSizeMax < tds.MinPacketSize || o.PacketSizeMax > tds.MaxPacketSize {
		return o, fmt.Errorf("%w: PacketSizeMax %d, want %d to %d", ErrOptions, o.PacketSizeMax, tds.MinPacketSize, tds.MaxPacketSize)
	}
	if o.MaxConnections < 0 || o.LoginDelay < 0 || o.LoginTimeout < 0 || o.KeepEvents < 0 {
		return o, fmt.Errorf("%w: negative limit or time", ErrOptions)
	}
	if o.Product < SQLServer2022 || o.Product > AzureSQL {
		return o, fmt.Errorf("%w: Product %d", ErrOptions, o.Product)
	}
	if o.ReadOnlyRouting != "" {
		host, port, err := net.SplitHostPort(o.ReadOnlyRouting)
		if err != nil {
			return o, fmt.Errorf("%w: ReadOnlyRouting: %w", ErrOptions, err)
		}
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return o, fmt.Errorf("%w: ReadOnlyRouting: %w", ErrOptions, err)
		}
		o.routing = tds.Routing{Server: host, Port: uint16(n)}
	}
	logins := make(map[string]Login, len(o.Logins))
	for user, l := range o.Logins {
		if user == "" {
			return o, fmt.Errorf("%w: login without a name", ErrOptions)
		}
		logins[strings.ToLower(user)] = l
	}
	o.Logins = logins
	return o, nil
}

// defaultDatabase is the database of a login that names none.
func (o Options) defaultDatabase(l Login) string {
	switch {
	case l.Database != "":
		return l.Database
	case len(o.Databases) > 0:
		return o.Databases[0]
	}
	return "master"
}
