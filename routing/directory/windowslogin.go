package directory

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/microsoft/go-mssqldb/msdsn"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/auth/keytabs"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
)

// This file logs the directory query in with the node's keytab. The driver cannot verify a server
// that sends its AP-REP in the login response, so Sluice logs in and passes the open connection to
// the driver.

var errNoKeytab = errors.New("directory.connection_string has Integrated Security, which needs kerberos.keytab_file")

// usesKeytab reports whether a connection string asks for a Windows login without a password.
func usesKeytab(c msdsn.Config) bool {
	asked := strings.ToLower(c.Parameters["integrated security"] + c.Parameters["trusted_connection"])
	return c.User == "" && slices.Contains([]string{"true", "yes", "sspi"}, asked)
}

// windowsLogin logs in to the directory's server with Kerberos. It returns the connection, and the
// driver settings to use with that connection. A running node passes its credential in ctx, so that
// its cached tickets are reused. If ctx has no credential, windowsLogin reads the keytab.
func windowsLogin(ctx context.Context, c *configs.Config, settings msdsn.Config) (*loggedInConn, msdsn.Config, error) {
	if credential.FromContext(ctx) == nil {
		set, err := keytabs.Load(c, nil)
		if err != nil {
			return nil, settings, err
		}
		if set.Node() == nil {
			return nil, settings, errNoKeytab
		}
		ctx = credential.NewContext(ctx, set.Node().Credential())
	}
	l := &tds.Login7{
		Version: tds.V74, PacketSize: tds.DefaultPacketSize, Database: settings.Database, AppName: settings.AppName, HostName: settings.Workstation,
		OptionFlags1: tds.LoginUseDB | tds.LoginInitDBFatal | tds.LoginSetLang, OptionFlags2: tds.LoginODBC,
	}
	if settings.ReadOnlyIntent {
		l.TypeFlags = tds.LoginReadOnlyIntent
	}
	conn, err := backend.Dial(ctx, catalogServer(settings), l, backend.Key{})
	if err != nil {
		return nil, settings, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Net.Close() }) // as closingDialer does
	return newLoggedInConn(conn, l), msdsn.Config{
		Host: "127.0.0.1", Port: 1433, Protocols: []string{"tcp"}, // never dialed; an IP address avoids a DNS lookup
		Encryption: msdsn.EncryptionDisabled, PacketSize: uint16(conn.Answer.PacketSize), DisableRetry: true,
	}, nil
}

// catalogServer returns the connection settings for the directory's server. They always encrypt the
// whole connection, and validate the certificate if the driver would.
func catalogServer(c msdsn.Config) *backend.Target {
	t := &backend.Target{Address: c.Host + `\` + c.Instance, Encryption: backend.EncryptFull, TLS: &tls.Config{InsecureSkipVerify: true}}
	if c.Port != 0 || c.Instance == "" {
		t.Address = net.JoinHostPort(c.Host, strconv.FormatUint(cmp.Or(c.Port, 1433), 10))
	}
	if c.FailOverPartner != "" {
		t.FailoverAddresses = []string{net.JoinHostPort(c.FailOverPartner, strconv.FormatUint(cmp.Or(c.FailOverPort, c.Port, 1433), 10))}
	}
	if c.Encryption == msdsn.EncryptionStrict {
		t.Encryption = backend.EncryptStrict
	}
	if c.TLSConfig != nil {
		t.TLS = c.TLSConfig.Clone()
		if !c.HostInCertificateProvided {
			t.TLS.ServerName = "" // use the name of whichever server is dialed
		}
	}
	return t
}

// loggedInConn is a connection that answers the driver's PRELOGIN and LOGIN7 itself. It is also its own dialer.
type loggedInConn struct {
	net.Conn
	responses []byte // canned responses; the driver reads them all before its first request
}

func newLoggedInConn(c *backend.Conn, l *tds.Login7) *loggedInConn {
	greeting := tds.PreLogin{Encryption: tds.EncryptNotSupported} // the connection is already encrypted
	greeting.Set(tds.OptVersion, tds.OptEncryption)
	answers := tds.AppendMessage(nil, tds.PacketReply, 0, 0, tds.DefaultPacketSize, greeting.Append(nil))
	return &loggedInConn{c.Net, tds.AppendMessage(answers, tds.PacketReply, 0, 0, tds.DefaultPacketSize, c.Answer.Append(nil, l))}
}

func (c *loggedInConn) DialContext(context.Context, string, string) (net.Conn, error) { return c, nil }

func (c *loggedInConn) Read(b []byte) (int, error) {
	if len(c.responses) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.responses)
	c.responses = c.responses[n:]
	return n, nil
}

func (c *loggedInConn) Write(b []byte) (int, error) {
	if len(c.responses) > 0 {
		return len(b), nil
	}
	return c.Conn.Write(b)
}
