package configs

import (
	"fmt"
	"net"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Limits imposed by TDS and SQL Server.
const (
	maxPort           = 65535
	minPacketSize     = 512   // MS-TDS 2.2.6.4, LOGIN7 PacketSize
	maxPacketSize     = 32767 // MS-TDS 2.2.6.4, LOGIN7 PacketSize
	maxSQLConnections = 32767 // SQL Server's "user connections" option
	maxRedisDB        = 1 << 15
)

// Validate reports every value that is out of its range and every name that
// refers to nothing, as one [*Error]. It reads no files.
func (c *Config) Validate() error {
	var ps problems
	c.validate(&ps)
	return ps.err()
}

func (c *Config) validate(ps *problems) {
	v := checker{c: c, problems: ps, keys: schema(), ids: map[string]bool{}}
	for _, b := range c.Buckets {
		v.ids[strings.ToLower(b.ID)] = true
	}
	v.proxy()
	v.encryption()
	v.pool()
	v.admin()
	v.fleet()
	v.buckets()
	v.auth()
	v.kerberos()
	v.routes()
	v.directory()
	v.timeouts()
	v.fairness()
	v.users()
}

// checker reports problems with keys of c.
type checker struct {
	c        *Config
	problems *problems
	keys     []Key
	ids      map[string]bool // bucket ids, in lower case
}

// require reports a problem with key and its value, unless ok is true.
func (v *checker) require(ok bool, key string, value any, want string) {
	if ok {
		return
	}
	from, exact := v.c.origins.find(key)
	p := problemAt(from, key, want)
	k, _ := lookup(v.keys, key)
	switch {
	case exact && from.text != "":
		p.Value = displayValue(k, from)
	case reflect.ValueOf(value).IsZero() && !exact:
		p.Value = "" // the value is missing
	case k.Secret:
		p.Value = mask
	default:
		p.Value = formatValue(reflect.ValueOf(value))
	}
	v.problems.add(p)
}

func (v *checker) port(key string, port int) {
	v.require(port >= 0 && port <= maxPort, key, port, "must be a port from 1 to 65535, or 0 for any free port")
}

func (v *checker) positive(key string, d time.Duration) {
	v.require(d > 0, key, d, "must be a duration greater than 0")
}

func (v *checker) notNegative(key string, d time.Duration, zero string) {
	v.require(d >= 0, key, d, "must be 0 ("+zero+") or more")
}

func (v *checker) count(key string, n int, zero string) {
	v.require(n >= 0, key, n, "must be 0 ("+zero+") or more")
}

func (v *checker) atLeastOne(key string, n int) {
	v.require(n >= 1, key, n, "must be 1 or more")
}

// bindAddr accepts any host that net.Listen accepts.
func (v *checker) bindAddr(key, addr string) {
	v.require(addr == "" || IsHost(addr), key, addr, "must be an IP address or a host name, without a port")
}

func (v *checker) hostPort(key, addr string) {
	host, port, err := net.SplitHostPort(addr)
	ok := err == nil && (host == "" || IsHost(host))
	if ok {
		n, err := strconv.Atoi(port)
		ok = err == nil && n >= 0 && n <= maxPort
	}
	v.require(ok, key, addr, "must be host:port")
}

func oneOf[T ~string](v *checker, key string, value T, words ...T) {
	if slices.Contains(words, value) {
		return
	}
	list := make([]string, len(words))
	for i, w := range words {
		list[i] = string(w)
	}
	v.require(false, key, value, "must be "+strings.Join(list[:len(list)-1], ", ")+" or "+list[len(list)-1])
}

var hostName = regexp.MustCompile(`^[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?(\.[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?)*\.?$`)

// IsHost reports whether s is a host name or an IP address, which may have an IPv6 zone.
func IsHost(s string) bool {
	addr, _, _ := strings.Cut(s, "%")
	return net.ParseIP(addr) != nil || (len(s) <= 253 && hostName.MatchString(s))
}

func (v *checker) proxy() {
	p := v.c.Proxy
	v.bindAddr("proxy.listen_addr", p.ListenAddr)
	v.port("proxy.listen_port", p.ListenPort)
	v.port("proxy.health_check_port", p.HealthCheckPort)
	v.port("proxy.metrics_port", p.MetricsPort)
	v.distinctPorts("proxy.health_check_port", p.HealthCheckPort, "proxy.listen_port", p.ListenPort)
	v.distinctPorts("proxy.metrics_port", p.MetricsPort, "proxy.listen_port", p.ListenPort)
	v.distinctPorts("proxy.metrics_port", p.MetricsPort, "proxy.health_check_port", p.HealthCheckPort)
	v.bindAddr("proxy.admin_addr", p.AdminAddr)
	v.notNegative("proxy.session_timeout", p.SessionTimeout, "never")
	v.positive("proxy.idle_timeout", p.IdleTimeout)
	v.notNegative("proxy.queue_timeout", p.QueueTimeout, "no waiting")
	v.notNegative("proxy.login_wait", or(p.LoginWait, 0), "the default")
	v.count("proxy.max_queue_size", p.MaxQueueSize, "unlimited")
	oneOf(v, "proxy.pooling", p.Pooling, PoolingSession, PoolingTransaction, PoolingObserve)
	v.notNegative("proxy.health_check_interval", p.HealthCheckInterval, "off")
	v.positive("proxy.login_timeout", p.LoginTimeout)
	v.count("proxy.max_client_connections", p.MaxClientConnections, "unlimited")
	v.notNegative("proxy.client_keep_alive", p.ClientKeepAlive, "15 seconds")
	v.require(p.PacketSizeLimit >= minPacketSize && p.PacketSizeLimit <= maxPacketSize,
		"proxy.packet_size_limit", p.PacketSizeLimit, "must be from 512 to 32767 bytes")
	v.require(p.MARSMemory >= 0 && p.MARSMemory <= 1<<20, "proxy.mars_memory", p.MARSMemory, "must be from 0 (MARS is disabled) to 1048576 MiB")
	v.balancers()
	v.notNegative("shutdown_delay", v.c.ShutdownDelay, "none")
	v.notNegative("shutdown_patience", v.c.ShutdownPatience, "none")
	v.positive("shutdown_timeout", v.c.ShutdownTimeout)
}

func (v *checker) distinctPorts(key string, port int, other string, taken int) {
	v.require(port == 0 || port != taken, key, port, "must differ from "+other)
}

func (v *checker) encryption() {
	t := v.c.TLS
	oneOf(v, "tls.mode", t.Mode, TLSOff, TLSOptional, TLSOn, TLSRequired)
	v.require(t.CertPassword == "" || t.CertFile != "", "tls.cert_file", t.CertFile, "is required when tls.cert_password is set")
	v.require(t.KeyFile == "" || t.CertFile != "", "tls.cert_file", t.CertFile, "is required when tls.key_file is set")
	v.require(tlsVersions[t.MinVersion] != 0, "tls.min_version", t.MinVersion, wantTLSVersion)
	v.ciphers()
	// An unencrypted client would bypass the certificate check.
	v.require(t.ClientCAFile == "" || t.Mode == TLSRequired, "tls.mode", t.Mode, "must be required when tls.client_ca_file is set")
	v.require(t.ClientCRLFile == "" || t.ClientCAFile != "", "tls.client_ca_file", t.ClientCAFile, "is required when tls.client_crl_file is set")
	v.backendTLS("backend_tls", v.c.BackendTLS, v.c.BackendTLS)
	v.serverTrust()
}

const wantTLSVersion = "must be 1.0, 1.1, 1.2 or 1.3"

// backendTLS validates the settings t, found under the given key. The parameter
// "whole" is t with inherited values filled in.
func (v *checker) backendTLS(key string, t, whole BackendTLS) {
	if t.Mode != "" {
		oneOf(v, key+".mode", t.Mode, BackendTLSOff, BackendTLSLogin, BackendTLSRequired, BackendTLSVerifyFull, BackendTLSStrict)
	}
	if t == whole || t.MinVersion != "" {
		v.require(tlsVersions[t.MinVersion] != 0, key+".min_version", t.MinVersion, wantTLSVersion)
	}
	v.require(whole.modeSupportsVersion(), key+".min_version", whole.MinVersion, "must be 1.2 or lower unless backend_tls.mode is strict, because TLS 1.3 requires TDS 8.0")
	v.require(t.ServerName == "" || IsHost(t.ServerName), key+".server_name", t.ServerName, "must be a host name or an IP address, without a port")
}

// isNamePattern reports whether s is a name of up to three parts. It rejects the wildcards
// and delimiters of other notations, which would silently match nothing.
func isNamePattern(s string) bool {
	parts := strings.Split(s, ".")
	malformed := func(part string) bool { return part == "" || part != strings.TrimSpace(part) }
	return len(parts) <= 3 && !slices.ContainsFunc(parts, malformed) && !strings.ContainsAny(s, `[]"'%?,;`)
}

func (v *checker) pool() {
	p := v.c.Pool
	v.notNegative("pool.max_idle_time", p.MaxIdleTime, "use proxy.idle_timeout")
	v.notNegative("pool.max_lifetime", p.MaxLifetime, "unlimited")
	v.count("pool.min_idle", p.MinIdle, "none")
	v.atLeastOne("pool.max_parallel_logins", p.MaxParallelLogins)
	v.positive("pool.clean_timeout", p.CleanTimeout)
	v.notNegative("pool.server_keep_alive", p.ServerKeepAlive, "1 second")
	v.require(p.DeadServerTimeout == 0 || p.DeadServerTimeout >= 3*time.Second && p.DeadServerTimeout <= time.Hour, "pool.dead_server_timeout", p.DeadServerTimeout, "must be from 3s to 1h, or 0 for the system's timeouts")
	oneOf(v, "pool.procedures", p.Procedures, ProceduresRead, ProceduresTrust, ProceduresPin)
	for _, pattern := range p.StatelessProcedures.Names() {
		v.require(isNamePattern(pattern), "pool.stateless_procedures", pattern,
			"must be name, schema.name or database.schema.name, without brackets or quotes; * is the only wildcard, as in dbo.usp_*")
	}
	v.require(p.CodeChecksPerSecond >= 0 && p.CodeChecksPerSecond <= 10_000, "pool.code_checks_per_second", p.CodeChecksPerSecond, "must be from 0 (no routine checks) to 10000")
	v.require(p.SavedTableMemory >= 0 && p.SavedTableMemory <= 1<<20, "pool.saved_table_memory", p.SavedTableMemory,
		"must be from 1 to 1048576 MiB, or 0 for the default")
	v.require(p.CodeCacheMemory >= 0 && p.CodeCacheMemory <= 1<<20, "pool.code_cache_memory", p.CodeCacheMemory, "must be from 1 to 1048576 MiB, or 0 for the default")
	v.notNegative("pool.identity_hold", p.IdentityHold, "off")
	oneOf(v, "pool.ask_transactions", p.AskTransactions, AskAuto, AskAlways, AskNever)
	oneOf(v, "errors.style", v.c.Errors.Style, ErrorStyleSluice, ErrorStyleDrivers)
}

func (v *checker) auth() {
	a := v.c.Auth
	oneOf(v, "auth.mode", a.Mode, AuthPassthrough, AuthMapped)
	v.notNegative("auth.reverify_after", a.ReverifyAfter, "at each login")
	v.require(!a.PoolEntraID || a.Mode != AuthMapped, "auth.pool_entra_id", a.PoolEntraID, "requires auth.mode passthrough")
	if a.Mode == AuthMapped {
		v.require(len(a.Users) > 0, "auth.users", a.Users, "must list at least one user when auth.mode is mapped")
	}
	seen := map[string]int{}
	for i, u := range a.Users {
		if u.Principal != "" || u.Group != "" {
			v.windowsUser(i, u)
		} else {
			v.require(u.User != "", userKey(i, "user"), u.User, "must be the name that the client logs in with")
			v.require(u.Password != "" || u.Certificate != "", userKey(i, "password"), u.Password, "must be the password that the client logs in with")
		}
		v.certificateName(userKey(i, "certificate"), u.Certificate)
		first, twice := seen[strings.ToLower(u.User)]
		v.require(!twice || u.User == "", userKey(i, "user"), u.User, fmt.Sprintf("must be unique, but auth.users[%d] has the same name", first))
		if !twice {
			seen[strings.ToLower(u.User)] = i
		}
		v.require(u.BackendUser != "" || u.BackendPassword == "", userKey(i, "backend_user"), u.BackendUser, "is required when backend_password is set")
		v.require(u.BackendKeytabFile == "" || u.BackendPassword == "", userKey(i, "backend_keytab_file"), u.BackendKeytabFile, "cannot be used together with backend_password; remove one of them")
		for j, id := range u.Buckets {
			v.bucketID(fmt.Sprintf("%s[%d]", userKey(i, "buckets"), j), id)
		}
		if a.Mode == AuthMapped && u.BackendUser == "" && u.BackendKeytabFile == "" {
			v.require(v.everyBucketLogsIn(u), userKey(i, "backend_user"), u.BackendUser, "is required unless every bucket of this user has a username and password")
		}
	}
}

// certificateName checks a name that clients' certificates must have.
func (v *checker) certificateName(key, name string) {
	v.require(name == "" || v.c.TLS.ClientCAFile != "", "tls.client_ca_file", v.c.TLS.ClientCAFile, "is required when "+key+" is set")
	v.require(name == strings.TrimSpace(name), key, name, "must not have leading or trailing spaces")
}

func (v *checker) everyBucketLogsIn(u User) bool {
	for _, b := range v.c.Buckets {
		if (len(u.Buckets) == 0 || containsFold(u.Buckets, b.ID)) && b.Username == "" && b.KeytabFile == "" {
			return false
		}
	}
	return true
}

func (v *checker) routes() {
	for i, r := range v.c.Routes {
		if r.Bucket != "" {
			v.bucketID(routeKey(i, "bucket"), r.Bucket)
		} else {
			v.require(r.hasOptions(), routeKey(i, "bucket"), "",
				"must be the id of a bucket, unless the route sets an option such as pooling or ignores_errors; a key without a value sets nothing")
		}
		v.pooling(func(name string) string { return routeKey(i, name) }, r.Pooling, r.Pins)
	}
	if v.c.DefaultBucket != "" {
		v.bucketID("default_bucket", v.c.DefaultBucket)
	}
}

// bucketID checks a reference to a bucket.
func (v *checker) bucketID(key, id string) {
	known := v.ids[strings.ToLower(id)]
	v.require((known || v.problems.fileUnreadable) && id != "", key, id, "must be the id of a bucket")
}
