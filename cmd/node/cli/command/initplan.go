package command

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/cmd/node/cli/connstring"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/rds"
)

// plan turns connection strings into buckets. Each server becomes one bucket, however many
// databases it has, because max_connections is the limit of the server.
type plan struct {
	buckets      []*plannedBucket
	byServer     map[string]*plannedBucket // keyed by both server and failover partner
	aliasRows    []aliasRow
	directoryKey configs.DirectoryKey // empty if databases select the bucket, without a directory
	entries      []directoryEntry
	notes        []*note
}

// plannedBucket is an entry of buckets.yaml.
type plannedBucket struct {
	id              string
	servers         []connstring.Server // the host, then the failover hosts
	connections     []connstring.Connection
	databases       []string
	aliases         []string
	user, password  string
	tls             configs.BackendTLSMode
	certificateName string
	limit           int
}

// note is a message for the user that may apply to several inputs or buckets. It names only the first
// of them, and counts the others.
type note struct {
	text, first string
	others      int
}

func (n *note) String() string {
	switch {
	case n.first == "":
		return n.text
	case n.others > 0:
		return fmt.Sprintf("%s and %d more: %s", n.first, n.others, n.text)
	}
	return n.first + ": " + n.text
}

func (p *plan) note(subject, text string) {
	if i := slices.IndexFunc(p.notes, func(n *note) bool { return n.text == text }); i >= 0 {
		p.notes[i].others++
	} else {
		p.notes = append(p.notes, &note{text: text, first: subject})
	}
}

func serverKey(s connstring.Server) string { return strings.ToLower(s.String()) }

// add adds a connection string to the bucket of its server. Failover partners share a bucket.
func (p *plan) add(c connstring.Connection, source string) {
	if p.byServer == nil {
		p.byServer = map[string]*plannedBucket{}
	}
	b := p.byServer[serverKey(c.Server)]
	if b == nil {
		b = new(plannedBucket)
		p.buckets = append(p.buckets, b)
	}
	for _, s := range []connstring.Server{c.Server, c.FailoverPartner} {
		switch other := p.byServer[serverKey(s)]; {
		case s == connstring.Server{}, other == b:
		case other == nil:
			b.servers, p.byServer[serverKey(s)] = append(b.servers, s), b
		default:
			b = p.merge(b, other)
		}
	}
	for _, text := range c.Notes {
		p.note(source, text)
	}
	c.Notes = nil
	b.connections = append(b.connections, c)
}

// merge moves the later of two buckets into the earlier, and returns the earlier.
func (p *plan) merge(a, b *plannedBucket) *plannedBucket {
	i, j := slices.Index(p.buckets, a), slices.Index(p.buckets, b)
	into, from := p.buckets[min(i, j)], p.buckets[max(i, j)]
	p.buckets = slices.Delete(p.buckets, max(i, j), max(i, j)+1)
	into.servers, into.connections = append(into.servers, from.servers...), append(into.connections, from.connections...)
	for _, s := range from.servers {
		p.byServer[serverKey(s)] = into
	}
	return into
}

func (p *plan) nameBuckets() {
	for i, b := range p.buckets {
		b.id = fmt.Sprintf("bucket-%03d", i+1)
	}
}

// planLogin chooses the bucket's own login, and notes what else the operator must set up.
func (p *plan) planLogin(b *plannedBucket) {
	advice := "Clients use their own logins."
	if rds.IsEndpoint(b.servers[0].Host) {
		p.note(b.id, "The server is on Amazon RDS. For transaction pooling with procedures, create the login sluice, and make it the bucket's username. Then "+
			rds.Grants("sluice")+". To validate its certificate, save "+rds.BundleAddress+", and set backend_tls.ca_file to that file. For failovers, see docs/aws.md.")
	} else {
		advice += " For transaction pooling with procedures, add a login that has CONNECT ANY DATABASE and VIEW ANY DEFINITION; see docs/pooling.md." +
			" If the name is an alias of Amazon RDS, follow docs/aws.md instead."
	}
	if p.directoryKey == configs.DirectoryByUser {
		p.note(b.id, "The logins belong to tenants, so the bucket has no username. "+advice)
	} else if !b.chooseLogin() {
		p.note(b.id, "No login is given for all of its databases, so the bucket has no username. "+advice)
	} else if b.user == "" && slices.ContainsFunc(b.connections, func(c connstring.Connection) bool { return c.User != "" }) {
		p.note(b.id, "Its user has no password, so the bucket has no username. "+advice)
	}
}

// tlsPreference orders the modes of a server's connection strings. If one application validates the certificate, Sluice
// can do so too.
var tlsPreference = []configs.BackendTLSMode{"", configs.BackendTLSRequired, configs.BackendTLSVerifyFull, configs.BackendTLSStrict}

// finish derives each bucket's settings from its connection strings.
func (p *plan) finish(limit int) {
	owners := map[string]*plannedBucket{} // the bucket of each database
	for _, b := range p.buckets {
		b.limit = limit
		for _, c := range b.connections {
			if slices.Index(tlsPreference, c.TLS) > slices.Index(tlsPreference, b.tls) {
				b.tls = c.TLS
			}
			b.certificateName = cmp.Or(b.certificateName, c.CertificateName)
			if c.CertificateName != "" && !strings.EqualFold(b.certificateName, c.CertificateName) {
				p.note(b.id, "The connection strings have different values of HostNameInCertificate. Only the first is used.")
			}
			key := configs.FoldName(c.Database)
			if c.Database == "" || owners[key] == b {
				continue
			}
			if owners[key] != nil && p.directoryKey == "" {
				p.note(fmt.Sprintf("database %q", c.Database), "The database is on several servers, so its name cannot select a bucket. Add a route for it, or use --route-by server_name; see docs/tenants.md.")
			}
			b.databases, owners[key] = append(b.databases, c.Database), b
		}
		if b.user == "" { // a preset has its own login
			p.planLogin(b)
		}
		if p.directoryKey == configs.DirectoryByServerName {
			b.databases = nil // a list of databases would also accept logins with an unknown alias
		}
	}
}

// chooseLogin sets the bucket's own user and password from its connection strings. check --connect and
// min_idle need a login that can open every database of the bucket. So it picks the first login that
// appears with each of those databases. It returns false if there are logins, but none qualifies.
func (b *plannedBucket) chooseLogin() bool {
	type access struct{ user, database string }
	seen, databases := map[access]bool{}, map[string]int{}
	for _, c := range b.connections {
		if a := (access{strings.ToLower(c.User), configs.FoldName(c.Database)}); c.Database != "" && !seen[a] {
			seen[a] = true
			databases[a.user]++
		}
	}
	rejected := false
	for _, c := range b.connections {
		switch {
		case c.User == "" || c.Password == "":
		case databases[strings.ToLower(c.User)] == len(b.databases):
			b.user, b.password = c.User, c.Password
			return true
		default:
			rejected = true
		}
	}
	return !rejected
}
