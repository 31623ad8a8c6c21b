package verify

import (
	"errors"
	"strings"

	"github.com/microsoft/go-mssqldb/msdsn"

	"sluice.internal/sluice.git/cmd/node/internal/routing/directory"
	"sluice.internal/sluice.git/configs"
)

// Server is the SQL Server to verify, and the login to use.
type Server struct {
	Host     string
	Port     int
	Database string
	User     string
	Password configs.Secret
	ReadOnly bool // ApplicationIntent=ReadOnly
	TLS      configs.BackendTLS
	Kerberos *Kerberos // nil: Kerberos is not tested
}

// Errors never quote the connection string: after a typing mistake, any part of it
// can contain the password.
var (
	errSyntax   = errors.New("invalid connection string: check its syntax, the values of Port, Encrypt and TrustServerCertificate, and that its certificate file is readable")
	errNoServer = errors.New(`the connection string must name a host, as in "Server=sql1,1433;User Id=app;Password=..." or "sqlserver://app:...@sql1:1433"`)
	errInstance = errors.New(`named instances are not resolved: write HOST,PORT instead of HOST\INSTANCE`)
	errNoLogin  = errors.New("the connection string must contain a SQL login (User Id), or Integrated Security=true for the account of --keytab")
	errPinned   = errors.New("ServerCertificate is not supported: use Certificate to name a PEM file with the certificates to trust")
)

// ParseServer parses a connection string in one of go-mssqldb's formats. The whole
// session is encrypted unless the string contains Encrypt=disable.
func ParseServer(connectionString string) (Server, error) {
	c, err := msdsn.Parse(strings.TrimSpace(connectionString))
	switch {
	case err != nil:
		return Server{}, errSyntax
	case c.Parameters[msdsn.Server] == "" || !configs.IsHost(c.Host): // msdsn defaults to localhost
		return Server{}, errNoServer
	case c.Instance != "" && c.Port == 0:
		return Server{}, errInstance
	case c.User == "" && !directory.UsesKeytab(c) || strings.Contains(c.User, `\`) || c.Parameters["fedauth"] != "":
		return Server{}, errNoLogin
	case c.Parameters[msdsn.ServerCertificate] != "":
		return Server{}, errPinned
	}
	s := Server{
		Host: c.Host, Port: int(c.Port), Database: c.Database, ReadOnly: c.ReadOnlyIntent,
		User: c.User, Password: configs.Secret(c.Password),
		TLS: configs.BackendTLS{
			Mode:       configs.BackendTLSVerifyFull,
			CAFile:     c.Parameters[msdsn.Certificate],
			ServerName: c.Parameters[msdsn.HostNameInCertificate],
			MinVersion: c.Parameters[msdsn.TLSMin],
		},
	}
	if s.Port == 0 {
		s.Port = 1433
	}
	switch {
	case c.Encryption == msdsn.EncryptionDisabled:
		s.TLS = configs.BackendTLS{Mode: configs.BackendTLSOff}
	case c.Encryption == msdsn.EncryptionStrict:
		s.TLS.Mode = configs.BackendTLSStrict
	case s.TLS.CAFile != "" && c.Parameters[msdsn.TrustServerCertificate] == "":
		// Naming the certificates to trust implies validation.
	case c.TrustServerCertificate, c.Encryption == msdsn.EncryptionOff && c.Parameters[msdsn.TrustServerCertificate] == "":
		s.TLS.Mode, s.TLS.CAFile = configs.BackendTLSRequired, ""
	}
	return s, nil
}

// config returns the configuration of a node with s as its only bucket.
func (s Server) config(maxConnections int) *configs.Config {
	c := configs.Defaults()
	c.Buckets = []configs.Bucket{{ID: "verify", Host: s.Host, Port: s.Port, MaxConnections: maxConnections, BackendTLS: &s.TLS}}
	c.DefaultBucket = c.Buckets[0].ID
	return c
}

// redact masks the password in text that came from the server or the network.
func (s Server) redact(text string) string {
	if s.Password == "" {
		return text
	}
	return strings.ReplaceAll(text, string(s.Password), "***")
}
