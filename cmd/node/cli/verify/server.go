package verify

import (
	"errors"
	"os"
	"regexp"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/cmd/node/cli/connstring"
	"sluice.internal/sluice.git/configs"
)

// Server is the SQL Server to verify, and the login to use.
type Server struct {
	Host     string // host or host\instance
	Port     int    // 0 for a named instance
	Database string
	User     string
	Password configs.Secret
	ReadOnly bool // ApplicationIntent=ReadOnly
	TLS      configs.BackendTLS
	Kerberos *Kerberos // nil if Kerberos is not tested

	certificateSettings backend.CertificateSettings // zero for a bucket's server

	// literalPassword is a second password to try if the server rejects Password. It is the value with
	// its quotes or braces left on, and is set only if drivers disagree about removing them. For
	// example, go-mssqldb sends 'a' and {a} as written.
	literalPassword configs.Secret
}

var (
	errNoLogin = errors.New("the connection string must contain a SQL login (User Id), or Integrated Security=true for the account of --keytab")
	errPinned  = errors.New("ServerCertificate is not supported: use Certificate to name a PEM file with the certificates to trust")
	errCAFile  = errors.New("the value of Certificate must be a readable file")
)

var laterPort = regexp.MustCompile(`(?i),\s*\d+\s*;(.*;)?\s*port\s*=`)

// ParseServer returns the server of a connection string. Errors never quote the string.
func ParseServer(connectionString string) (Server, error) {
	c, err := connstring.ParseLenient(connectionString)
	if err != nil {
		return Server{}, err
	}
	// These rules follow go-mssqldb, which prefers a SQL login, and takes the later of two ports.
	if c.IsTrue("integratedsecurity") || c.Value("authentication") == "" && !strings.Contains(connectionString, "jdbc:") {
		c.User, c.Password = c.Value("user"), c.Value("password")
	}
	if port, err := strconv.ParseUint(c.Value("port"), 10, 16); err == nil && laterPort.MatchString(connectionString) {
		c.Server.Port = int(port)
	}
	s, err := NewServer(c)
	// Keep the password as written only if its quoting is ambiguous. All drivers agree on two forms:
	// {a} in ODBC and JDBC strings, and "a" in other strings.
	literal, unambiguous := c.Literal("password"), `"`+strings.ReplaceAll(c.Password, `"`, `""`)+`"`
	if strings.Contains(connectionString, "dbc:") || c.Value("provider") != "" && strings.HasPrefix(literal, "{") {
		literal, _, _ = strings.Cut(literal, ";")
		unambiguous, _, _ = strings.Cut("{"+strings.ReplaceAll(c.Password, "}", "}}")+"}", ";")
	}
	if literal != c.Password && literal != unambiguous {
		s.literalPassword = configs.Secret(literal)
	}
	return s, err
}

// stringSettings control the validation of a connection string's server. The configuration does not apply to it.
var stringSettings = backend.CertificateSettings{
	CAFile: "Certificate in the connection string", ServerName: "HostNameInCertificate", Skip: "add TrustServerCertificate=true to the connection string",
}

// NewServer returns the server of a parsed connection string. The whole session is encrypted unless
// the string contains Encrypt=disable. As for a bucket, the certificate is validated unless the server is on loopback.
func NewServer(c connstring.Connection) (Server, error) {
	s := Server{
		Host: c.Server.BucketHost(), Port: c.Server.Port, Database: c.Database,
		User: c.User, Password: configs.Secret(c.Password), ReadOnly: strings.EqualFold(c.Value("applicationintent"), "ReadOnly"),
		TLS:                 configs.BackendTLS{Mode: configs.BackendTLSVerifyFull, CAFile: c.Value("certificate"), ServerName: c.CertificateName, MinVersion: c.Value("tlsmin")},
		certificateSettings: stringSettings,
	}
	validates := c.IsTrue("encrypt") || c.Value("trust") != "" || s.TLS.CAFile != "" || strings.EqualFold(c.Value("ssl"), "authenticate")
	switch {
	case c.User == "" && !c.IsTrue("integratedsecurity") || strings.Contains(c.User, `\`):
		return Server{}, errNoLogin
	case c.Value("servercertificate") != "":
		return Server{}, errPinned
	case strings.EqualFold(c.Value("encrypt"), "disable"):
		s.TLS = configs.BackendTLS{Mode: configs.BackendTLSOff}
	case c.TLS == configs.BackendTLSStrict:
		s.TLS.Mode = c.TLS
	case c.IsTrue("trust") || !validates && configs.IsLoopback(c.Server.Host):
		s.TLS.Mode, s.TLS.CAFile = configs.BackendTLSRequired, ""
	}
	if _, err := os.Stat(s.TLS.CAFile); err != nil && s.TLS.CAFile != "" {
		return Server{}, errCAFile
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
