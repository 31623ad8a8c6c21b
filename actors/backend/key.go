// Package backend opens, cleans and closes connections to SQL Server. It
// decides nothing: a bucket's governor says when, on goroutines of its own.
package backend

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/tds"
)

// Key is all that two logins must agree in to be served by the same backend
// connection one after the other: what the server fixes at login and no reset
// changes. Credentials are not part of it; they are checked apart.
type Key struct {
	User, Database, Language string
	Version                  tds.Version // of the backend, V74 for clients of TDS 8.0
	Flags2, TypeFlags        byte
	Flags3                   byte
	PacketSize               int
	Features                 string // ids and data, sorted
	AppName, HostName        string // empty if the pool does not tell them apart
	ProcessID                uint32 // of a client that calls HOST_ID(); otherwise 0
	// OtherApps means that a connection with another AppName will do where there is
	// no room for one with this.
	OtherApps bool
	// Transaction is for connections of transaction pooling, which change hands between
	// requests. They are kept apart from those that one client has until it leaves:
	// what is left behind in them is known, but need not be what a login leaves.
	Transaction bool
	// Server is the address of a neutral connection in a bucket with failover hosts, whose
	// databases can have different primaries. Other connections follow their own database.
	Server string
}

// Login returns k without what differs between drivers and applications. Connections that agree in
// the rest have the same permissions on the same server.
func (k Key) Login() Key {
	if !k.Transaction { // the bucket's login keeps to its own connections
		return k
	}
	return Key{User: k.User, Database: k.Database, TypeFlags: k.TypeFlags & tds.LoginReadOnlyIntent, Transaction: true, Server: k.Server}
}

// Match is what clients must have in common to share backend connections, of
// the names that a server shows but does not act on.
type Match struct {
	AppName, HostName bool
	OtherApps         bool   // with AppName, where there is no room for a connection of the client's own name
	NodeName          string // HostName of backends that hosts share
	// FirstHost: a backend that hosts share logs in with the HostName of the client that
	// it is opened for, instead of NodeName.
	FirstHost bool
	// DetectHost: in transaction pooling, a client that calls HOST_NAME() gets backends
	// with its own HostName. In session pooling every client does.
	DetectHost bool
	MaxPacket  int // largest packet size asked for, in bytes; 0 is 8000
}

// ForSessionPooling returns m for a client that keeps its first backend. Such a client cannot
// move when it calls HOST_NAME() or APP_NAME(), so it needs its own names from the start.
func (m Match) ForSessionPooling() Match {
	m.HostName, m.OtherApps = m.HostName || m.DetectHost, false
	return m
}

const (
	smallPacket = tds.DefaultPacketSize
	largePacket = 8000
)

// PacketSize is the size asked of a server for a client that asked for n
// bytes. Drivers ask for 4096 or 8000 unless told otherwise; other wishes are
// rounded down to one of the two so that clients can share, and never more is
// granted than was asked for.
func PacketSize(n, limit int) int {
	if limit <= 0 {
		limit = largePacket
	}
	if n == 0 {
		n = smallPacket
	}
	n = min(n, limit)
	switch {
	case n > largePacket:
		return n &^ 3
	case n == largePacket:
		return largePacket
	case n >= smallPacket:
		return smallPacket
	case n < tds.MinPacketSize:
		return tds.MinPacketSize
	}
	return n &^ 3 // servers round down to a multiple of four
}

// relayedFeatures are the feature extensions that are passed to the server;
// their data is part of the key because some change the bytes of results.
// Session recovery is left out, but for Share and Recover. So is enhanced routing:
// redirects are followed here, not by clients.
var relayedFeatures = []tds.FeatureID{
	tds.FeatureColumnEncryption, tds.FeatureGlobalTransactions, tds.FeatureAzureSQLSupport, tds.FeatureDataClassification,
	tds.FeatureUTF8Support, tds.FeatureJSONSupport, tds.FeatureVectorSupport,
}

// Why a client gets a connection of its own.
const (
	UnpooledIntegrated  = "integrated_security"
	UnpooledFedAuth     = "federated_authentication"
	UnpooledNewPassword = "password_change"
	UnpooledInstance    = "user_instance"
	UnpooledFile        = "attached_database_file"
	UnpooledReplication = "replication_login"
	UnpooledEnclaves    = "secure_enclaves"  // see ErrEnclaves
	UnpooledRecovery    = "session_recovery" // of a session that the server itself knows how to go on with
)

// Unpooled returns why backends opened for login l may not be reused, "" if they
// may. The client then gets a connection of its own, closed with the session.
func Unpooled(l *tds.Login7) (reason string) {
	_, fedAuth := l.Feature(tds.FeatureFedAuth)
	switch {
	case l.Integrated():
		return UnpooledIntegrated
	case fedAuth:
		return UnpooledFedAuth
	case l.OptionFlags3&tds.LoginChangePassword != 0 || l.NewPassword != "":
		return UnpooledNewPassword
	case l.OptionFlags3&tds.LoginUserInstance != 0:
		return UnpooledInstance
	case l.AtchDBFile != "":
		return UnpooledFile
	case l.OptionFlags2&tds.LoginUserTypeMask != 0:
		return UnpooledReplication
	}
	return ""
}

// Request returns the login to send to a server for a client's login l, and
// the key of the backend connection that it opens. What identifies one client
// process and no server acts on is left out or made uniform.
func Request(l *tds.Login7, m Match) (tds.Login7, Key) {
	version, err := l.Version.Normalize()
	if err != nil {
		version = tds.V71
	}
	r := tds.Login7{
		Version:        version.Tokens(),
		PacketSize:     PacketSize(l.PacketSize, m.MaxPacket),
		ClientProgVer:  l.ClientProgVer,
		OptionFlags1:   tds.LoginUseDB | tds.LoginSetLang | tds.LoginInitDBFatal | tds.LoginDumpLoadOff,
		OptionFlags2:   l.OptionFlags2&^tds.LoginIntegratedSecurity | tds.LoginLanguageFatal,
		TypeFlags:      l.TypeFlags,
		OptionFlags3:   l.OptionFlags3 & (tds.LoginYukonXML | tds.LoginUnknownCollation),
		ClientTimeZone: l.ClientTimeZone,
		ClientLCID:     l.ClientLCID,
		UserName:       l.UserName,
		Password:       l.Password,
		ServerName:     l.ServerName,
		CltIntName:     l.CltIntName,
		Language:       l.Language,
		Database:       l.Database,
		AppName:        "Sluice",
		HostName:       m.NodeName,
	}
	for _, id := range relayedFeatures {
		if data, ok := l.Feature(id); ok && version.AtLeast(tds.V74) {
			r.Features = append(r.Features, tds.Feature{ID: id, Data: data})
		}
	}
	k := Key{
		User: l.UserName, Database: l.Database, Language: l.Language, Version: r.Version,
		Flags2: r.OptionFlags2, TypeFlags: r.TypeFlags, Flags3: r.OptionFlags3,
		PacketSize: r.PacketSize, Features: featureKey(withoutEnclaves(r.Features)),
	}
	if m.AppName {
		r.AppName, k.AppName, k.OtherApps = l.AppName, l.AppName, m.OtherApps
	}
	switch {
	case m.HostName:
		r.HostName, k.HostName = l.HostName, l.HostName
	case m.FirstHost && l.HostName != "":
		r.HostName = l.HostName
	}
	return r, k
}

// ForTransactionPooling makes r and k, made by Request, those of a connection that changes
// hands between requests. Its server is asked for session recovery (MS-TDS 2.2.6.4), by
// which it tells of state that a request has left behind. No client learns of that: one that
// asks for it gets no acknowledgement, as from a server without it.
func ForTransactionPooling(r *tds.Login7, k *Key) {
	k.Transaction = true
	if _, there := r.Feature(tds.FeatureSessionRecovery); !there && r.Version.AtLeast(tds.V74) {
		r.Features = append(slices.Clone(r.Features), tds.Feature{ID: tds.FeatureSessionRecovery})
	}
}

// Recover makes r and k, made by Request, those of a connection whose server tells the client
// itself of its session, by which the client can go on with it elsewhere. A client that has
// not asked for that may not get the connection: drivers end at what they do not know.
func Recover(r *tds.Login7, k *Key) {
	r.Features = append(slices.Clone(r.Features), tds.Feature{ID: tds.FeatureSessionRecovery})
	k.Features += featureKey(r.Features[len(r.Features)-1:])
}

func featureKey(fs []tds.Feature) string {
	fs = slices.Clone(fs)
	slices.SortFunc(fs, func(a, b tds.Feature) int { return int(a.ID) - int(b.ID) })
	var b strings.Builder
	for _, f := range fs {
		b.WriteByte(byte(f.ID))
		b.WriteByte(byte(len(f.Data) >> 8))
		b.WriteByte(byte(len(f.Data)))
		b.Write(f.Data)
	}
	return b.String()
}
