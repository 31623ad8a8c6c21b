// Package connstring reads the connection strings of SQL Server drivers, as people copy them from
// their applications, for sluice init and verify. Errors and notes never quote a value: after a
// typing mistake, any part of the string can contain the password.
package connstring

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/configs"
)

// defaultPort is the port of a default instance.
const defaultPort = 1433

// Connection holds the parts of a connection string that a bucket needs.
type Connection struct {
	Server          Server
	FailoverPartner Server // the zero value if there is no partner
	Database        string
	User, Password  string                 // a SQL Server login; empty for other authentication
	TLS             configs.BackendTLSMode // empty for the default mode
	CertificateName string
	// Notes explain the keywords that matter to Sluice but are not copied to the bucket.
	Notes []string

	settings settings
}

// Value returns the value of a keyword. keyword must be the first name in its row of the synonyms table.
func (c Connection) Value(keyword string) string { return c.settings[keyword] }

// Literal returns a keyword's value with its quotation marks or braces. It is empty for a URL.
func (c Connection) Literal(keyword string) string { return c.settings[literalPrefix+keyword] }

// IsTrue reports whether a Boolean keyword is true.
func (c Connection) IsTrue(keyword string) bool { return c.settings.isTrue(keyword) }

// Server is the address of an instance.
type Server struct {
	Host     string
	Instance string // set only if there is no port, because every driver prefers the port
	Port     int
}

// String returns host:port or host\instance.
func (s Server) String() string {
	if s.Instance != "" {
		return s.Host + `\` + s.Instance
	}
	return net.JoinHostPort(s.Host, strconv.Itoa(s.Port))
}

// BucketHost returns the value of a bucket's host key.
func (s Server) BucketHost() string { return strings.TrimSuffix(s.Host+`\`+s.Instance, `\`) }

var (
	otherProvider = regexp.MustCompile(`(?i)\.jet\.|\.ace\.|microsoft (access|excel)|sqlite|sqlserverce|mysql|maria|npgsql|postgres|oracle|oraoledb|msdaora|db2|firebird|msolap`)
	databaseFile  = regexp.MustCompile(`(?i)\.(mdb|accdb|sdf|sqlite3?|db3?|xlsx?)$|^:memory:$`)
)

var (
	errNoServer = errors.New("no server is specified, as in Server=sql1;Database=app1")
	errDSN      = errors.New("ODBC data source names are not resolved: specify the server and database instead")
	errNoHost   = errors.New("the server must be a host name or an IP address, and keywords must be separated by semicolons, as in Server=sql1;Database=app1")
	errNotTCP   = errors.New("only TCP connections are supported, not LocalDB or named pipes: specify the server as HOST,PORT")
	errInstance = errors.New("the instance name is invalid")
	errPort     = errors.New("the port must be a number from 1 to 65535")
	errEncrypt  = errors.New("the value of Encrypt must be true, false, mandatory, optional or strict")
	errCertName = errors.New("the value of HostNameInCertificate must be a host name")
	errProduct  = errors.New("this connection string is not for SQL Server")
)

// Parse reads an ADO.NET, Entity Framework, OLE DB, ODBC or PDO connection string, a JDBC, jTDS,
// SQLAlchemy or Go URL, or a server name.
func Parse(text string) (Connection, error) {
	c, mistake, err := parse(text)
	return c, cmp.Or(mistake, err)
}

// ParseLenient is like Parse, but accepts input that only looks like a mistake, such as a password
// that begins with a quotation mark. go-mssqldb accepts such input too. Use ParseLenient when a login
// attempt will show whether the string is right.
func ParseLenient(text string) (Connection, error) {
	c, mistake, err := parse(text)
	if err != nil || errors.Is(mistake, errURL) || errors.Is(mistake, errDSN) {
		return c, cmp.Or(mistake, err)
	}
	return c, nil
}

// parse reads a connection string as far as it can. err means that there is no usable result. mistake means that the
// result may not be what the user meant, which Parse and ParseLenient treat differently.
func parse(text string) (c Connection, mistake, err error) {
	if text, err = unwrap(text); err != nil {
		return c, nil, err
	}
	s := settings{}
	mistake = s.read(text)
	mistake = cmp.Or(mistake, s.readODBCProvider())
	if s.isOtherProduct() {
		return c, nil, errProduct
	}
	if s.replaceAdminPrefix() {
		mistake = errNotTCP
	}
	partner, partnerErr := s.failoverPartner()
	c, err = s.connection(partner)
	return c, cmp.Or(mistake, partnerErr), err
}

// isOtherProduct reports whether the settings name another product's driver, or a database file. A host name can
// also end in .db, but then the string has a login or a database too.
func (s settings) isOtherProduct() bool {
	hasLoginOrDatabase := s["user"] != "" || s["database"] != "" || s["integratedsecurity"] != ""
	return otherProvider.MatchString(s["provider"]) || databaseFile.MatchString(s[literalPrefix+"server"]) && !hasLoginOrDatabase
}

// replaceAdminPrefix turns admin:HOST into that host with the port of the dedicated administrator connection, and
// reports whether it did. In admin:1433, "admin" is the host.
func (s settings) replaceAdminPrefix() bool {
	host, found := strings.CutPrefix(s["server"], "admin:")
	if !found || isNumber(host) {
		return false
	}
	s["server"] = host
	s["port"] = "1434"
	return true
}

// failoverPartner returns the zero Server if the settings name no partner.
func (s settings) failoverPartner() (Server, error) {
	if s["failoverpartner"] == "" {
		return Server{}, nil
	}
	partner, err := parseServer(s["failoverpartner"], "", "")
	if err != nil {
		err = fmt.Errorf("in Failover Partner: %w", err)
	}
	return partner, err
}

func (s settings) connection(partner Server) (c Connection, err error) {
	c.settings, c.FailoverPartner = s, partner
	if s["server"] == "" && s["dsn"] != "" {
		return c, errDSN
	}
	if c.Server, err = parseServer(s["server"], s["instance"], s["port"]); err != nil {
		return c, err
	}
	if c.CertificateName, err = certificateName(s["hostnameincertificate"], c.Server.Host); err != nil {
		return c, err
	}
	c.Database = s["database"]
	if !s.windowsLogin() && !s.entraLogin() {
		c.User, c.Password = s["user"], s["password"]
	}
	c.TLS, err = s.tlsMode()
	c.Notes = s.notes(c)
	return c, err
}

// certificateName turns the value of HostNameInCertificate into a host name to verify. A wildcard is
// filled in from host: "*.database.windows.net" with the host "shop.example.com" gives
// "shop.database.windows.net".
func certificateName(name, host string) (string, error) {
	if domain, wildcard := strings.CutPrefix(name, "*."); wildcard {
		label, _, _ := strings.Cut(strings.ReplaceAll(host, ":", "0"), ".")
		name = label + "." + domain
	}
	if name != "" && !configs.IsHost(name) {
		return "", errCertName
	}
	return name, nil
}

// parseServer reads [tcp:]host[\instance][,port], where a colon may replace the comma.
func parseServer(text, instance, port string) (Server, error) {
	host, _ := cutPrefixFold(text, "tcp:")
	host, own, _ := strings.Cut(host, ",")
	if i := strings.LastIndexByte(host, ':'); own == "" && i > 0 && net.ParseIP(strings.Trim(host, "[]")) == nil && isNumber(host[i+1:]) {
		host, own = host[:i], host[i+1:]
	}
	host, named, _ := strings.Cut(strings.TrimSpace(host), `\`)
	// A string copied from source code has a doubled backslash.
	s := Server{Host: strings.Trim(host, "[]"), Instance: cmp.Or(strings.TrimPrefix(named, `\`), instance)}
	if port = cmp.Or(strings.TrimSpace(own), port); port != "" {
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 {
			return s, errPort
		}
		s.Port = int(n)
	}
	switch {
	case s.Host == "" && named == "":
		return s, errNoServer
	case s.Host == "", strings.EqualFold(s.Host, "(localdb)"), strings.ContainsRune(s.Host, ':') && net.ParseIP(s.Host) == nil:
		return s, errNotTCP
	case s.Host == "." || strings.EqualFold(s.Host, "(local)"):
		s.Host = "localhost"
	case !configs.IsHost(s.Host):
		return s, errNoHost
	}
	if s.Port != 0 || s.Instance == "" || strings.EqualFold(s.Instance, "MSSQLSERVER") {
		s.Instance, s.Port = "", cmp.Or(s.Port, defaultPort)
	} else if strings.ContainsAny(s.Instance, " \t\\/=:") {
		return s, errInstance
	}
	return s, nil
}

func isNumber(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }

// is reports whether a keyword has one of the given values.
func (s settings) is(keyword string, values ...string) bool {
	return slices.Contains(values, strings.ToLower(s[keyword]))
}

func (s settings) isTrue(keyword string) bool {
	return s.is(keyword, "true", "t", "yes", "1", "sspi", "mandatory")
}

// tlsMode returns the TLS mode for the server. Only TrustServerCertificate=True makes it weaker than
// the default.
func (s settings) tlsMode() (configs.BackendTLSMode, error) {
	switch {
	case s.is("encrypt", "strict"):
		return configs.BackendTLSStrict, nil
	case !s.is("encrypt", "", "t", "f", "true", "yes", "1", "mandatory", "false", "no", "0", "optional", "disable"):
		return "", errEncrypt
	case s.isTrue("trust"):
		return configs.BackendTLSRequired, nil
	case s.isTrue("encrypt"), s.is("ssl", "authenticate"),
		s["encrypt"] == "" && s["hostnameincertificate"] != "": // current drivers encrypt by default
		return configs.BackendTLSVerifyFull, nil
	}
	return "", nil
}

func (s settings) windowsLogin() bool {
	return s.isTrue("integratedsecurity") || s["domain"] != "" || strings.Contains(s["user"], `\`)
}

func (s settings) entraLogin() bool {
	return s["accesstoken"] != "" || strings.HasPrefix(normalize(s["authentication"]), "activedirectory")
}

func (s settings) notes(c Connection) (notes []string) {
	for _, n := range []struct {
		applies bool
		text    string
	}{
		{s.windowsLogin(), "Windows Authentication: Sluice relays these logins. To pool them, set kerberos.keytab_file; for the bucket's own login, set its keytab_file."},
		{s.entraLogin(), "Entra ID authentication: Sluice relays these logins, and cannot use them as the bucket's login. To pool them, see docs/security.md."},
		{s.is("applicationintent", "readonly"), "ApplicationIntent is ignored. Keep it in the application. To send read-only clients to another bucket, add a route with read_only: true."},
		{s.isTrue("multisubnetfailover"), "MultiSubnetFailover is ignored. See docs/failover.md for how Sluice connects to a listener."},
		{s["maxpoolsize"] != "", "Max Pool Size is ignored: it limits one client process. max_connections limits all clients together."},
		{s["minpoolsize"] != "" && s["minpoolsize"] != "0", "Min Pool Size is ignored. To keep server connections open, set the bucket's min_idle."},
		{s["certificate"]+s["servercertificate"]+s["truststore"] != "", "The certificate file or trust store is ignored. To trust a private CA, set backend_tls.ca_file to a PEM file."},
		{s["clientcertificate"] != "", "The client certificate is ignored: Sluice does not present one to SQL Server."},
		{s["tlsmin"]+s["sslprotocol"] != "", "The TLS version is ignored. If the server needs a version before 1.2, set backend_tls.min_version."},
		{s["serverspn"] != "", "The server SPN is ignored. Keep it in the application, which authenticates with SQL Server through Sluice."},
		{s["attachdbfilename"] != "" || s.isTrue("userinstance"), "AttachDbFilename and User Instance are ignored. Sluice cannot pool the connections of such clients."},
		{s.is("columnencryption", "enabled"), "Column Encryption is ignored. Keep it in the application. If the server has secure enclaves, see pool.enclaves."},
		{s.isTrue("namedpipe") || !s.is("network", "", "dbmssocn", "tcp"), "The network library is ignored: Sluice supports only TCP."},
		{s.is("encrypt", "disable") || s.is("ssl", "off"), "Disabled encryption is ignored: Sluice encrypts its connections. If the server has no TLS, set backend_tls.mode: off."},
		{c.TLS.Verifies(), "The application validates the server's certificate, and will validate Sluice's. Set tls.cert_file and tls.key_file to a certificate that it trusts."},
		{c.TLS == configs.BackendTLSRequired && !configs.IsLoopback(c.Server.Host), "With TrustServerCertificate=True, a machine that takes the server's address can read passwords. If the server has a trusted certificate, remove any backend_tls.mode: required from the bucket."},
		{c.FailoverPartner != Server{}, "Failover Partner became failover_hosts. Remove it from the application, which could otherwise bypass Sluice."},
	} {
		if n.applies {
			notes = append(notes, n.text)
		}
	}
	return notes
}
