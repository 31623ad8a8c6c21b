package verify

import (
	"cmp"
	"strings"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/tds"
)

const readPrincipal = readDatabase + " SELECT SUSER_SNAME() SELECT USER_NAME() SELECT SCHEMA_NAME() SELECT @@LANGUAGE SELECT @@OPTIONS"

// shareDatabases returns a check of the behavior that pool.share_databases relies on.
func shareDatabases() check {
	return check{
		id: "share-databases", title: "A login to master and USE equal a login to the database",
		consequence: "With pool.share_databases, requests can run with other permissions or settings than on a direct connection.",
		remedy:      separateDatabases,
		run: func(p *probe) {
			own := p.setup(p.batch(readDatabase)).String()
			if strings.EqualFold(own, backend.NeutralDatabase) {
				p.decide(Skipped, "name a tenant's database in the connection string")
				return
			}
			want := p.setup(p.batch(readPrincipal)).String()
			if p.batch(backend.ShareableQuery).String() != "1" {
				p.decide(Skipped, "Sluice does not share this login's connections across databases")
				return
			}
			neutral, err := p.dial(backend.NeutralDatabase)
			if transient(err) {
				p.err = err
			}
			if err != nil {
				p.decide(Skipped, "the login to master failed, so Sluice would not share: %q", err)
				return
			}
			defer neutral.close()
			r := neutral.reset("USE " + sqlquote.Name(own))
			got := neutral.batch(readPrincipal)
			p.err = cmp.Or(p.err, neutral.err)
			p.setup(r)
			p.require(r.announced(tds.EnvDatabase), "the USE was answered without ENVCHANGE 1")
			p.expect("after the USE", got, want)
		},
	}
}
