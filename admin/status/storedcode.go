package status

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
)

// codeRow is a row of SHOW POOLING about the reading of stored code.
type codeRow struct {
	why, help string
	delay     time.Duration
	diagnosis Diagnosis
}

// maxProblemRows is how many problems of each cause have a row of their own.
const maxProblemRows = 5

var codeRemedies = map[string]string{
	"lock":         "end the transaction that has changed objects in the database",
	"permission":   "GRANT VIEW DEFINITION to the login in the database, or (not on Amazon RDS) CONNECT ANY DATABASE and VIEW ANY DEFINITION on the server; then run REREAD",
	"login":        "correct the login's password, or create a user for it in the database; then run REREAD",
	"server_error": "check the server's error log, its memory and its logon triggers",
	"connection":   "SHOW BUCKETS shows the server's last error; if the pool is full, raise max_connections or GRANT VIEW DEFINITION to the clients' login",
	"error":        "see troubleshooting.md",
}

const (
	unseenCode = "unseen_code"

	noBucketLoginEffect = ", so clients without VIEW DEFINITION stay pinned after they use procedures, triggers, views or functions"
	grantBucketLogin    = "GRANT VIEW DEFINITION to the bucket's login in the database, or (not on Amazon RDS) CONNECT ANY DATABASE and VIEW ANY DEFINITION on the server, and reload."
	correctBucketLogin  = "Correct the bucket's username and password, and reload. sluice check --connect shows the server's error."
	freeOneConnection   = "KILL one of these clients, because Sluice needs a connection to read their code."
)

func awaitsConnection(p storedcode.Problem) bool { return errors.As(p.Err, new(storedcode.WaitError)) }

// codeObstacles are the reasons why a node cannot read a bucket's stored code. While any is set, the usual remedies
// for the pin unseen_code do not apply.
type codeObstacles struct {
	loginRejected bool // the server rejects the bucket's own login
	noConnection  bool // a lookup waits for a connection
}

// pinRemedy returns the remedy for clients that are pinned by unseen_code.
func (o codeObstacles) pinRemedy(usual string) string {
	switch {
	case o.loginRejected:
		return correctBucketLogin
	case o.noConnection:
		return "Sluice is waiting for a connection to read stored code. SHOW PINS shows the statement."
	}
	return usual
}

// stallRemedy returns the remedy for a bucket that is stalled because clients pinned by unseen_code hold its connections.
func (o codeObstacles) stallRemedy(usual string) string {
	switch {
	case o.loginRejected:
		return correctBucketLogin + " If the stall lasts, " + freeOneConnection
	case o.noConnection:
		return freeOneConnection + " That does not help if the code is encrypted, hidden or dynamic: see docs/reference/pins.md."
	}
	return usual
}

// codeRows builds a bucket's SHOW POOLING rows about stored code. One row tells how soon Sluice
// notices a change that is made directly on the server. The other rows tell why code cannot be read.
// checksOff is true if the configuration disables the routine checks for such changes.
func codeRows(s storedcode.Status, problems []storedcode.Problem, checksOff bool) (rows []codeRow) {
	const help = "REREAD applies such a change now; pool.code_checks_per_second limits the checks"
	switch {
	case s.Checked == 0:
	case checksOff:
		rows = append(rows, codeRow{why: "stored code: routine checks are off, so changes that bypass Sluice go unnoticed", help: help})
	default:
		why := fmt.Sprintf("stored code: changes that bypass Sluice are noticed within %s (catalogs checked: %d)", s.Delay.Round(100*time.Millisecond), s.Checked)
		rows = append(rows, codeRow{why: why, help: help, delay: s.Delay})
	}
	if s.RejectedUser != "" {
		why := bucketLoginRejected.newFinding("the server does not accept %q"+noBucketLoginEffect, s.RejectedUser)
		rows = append(rows, codeRow{diagnosis: why.name, why: why.text, help: correctBucketLogin})
		// Omit the clients' missing permissions: their logins are used only because the bucket's login was rejected.
		problems = slices.DeleteFunc(slices.Clone(problems), func(p storedcode.Problem) bool {
			return errors.Is(p.Err, storedcode.ErrPermission) || p.Cause() == "permission"
		})
	}
	if i := slices.IndexFunc(problems, func(p storedcode.Problem) bool { return p.DeniedUser != "" }); i >= 0 {
		why := bucketLoginDenied.newFinding("%q cannot read the definitions in database %q"+noBucketLoginEffect, problems[i].DeniedUser, problems[i].Database)
		rows = append(rows, codeRow{diagnosis: why.name, why: why.text, help: grantBucketLogin})
	}
	count, waiting := map[string]int{}, 0
	for _, p := range problems {
		if awaitsConnection(p) {
			waiting++
			continue
		}
		cause := p.Cause()
		if count[cause]++; count[cause] > maxProblemRows {
			continue
		}
		where := fmt.Sprintf("database %q", p.Database)
		if p.User != "" {
			where += fmt.Sprintf(", login %q", p.User)
		}
		rows = append(rows, codeRow{why: fmt.Sprintf("stored code cannot be read (%s): %s: %.500s", cause, where, p.Err), help: codeRemedies[cause]})
	}
	if waiting > 0 {
		rows = append(rows, codeRow{
			why:  fmt.Sprintf("stored code: lookups are waiting for a free connection (catalogs: %d)", waiting),
			help: "the other rows show what holds the connections; if this lasts, raise max_connections or GRANT VIEW DEFINITION to the clients' login",
		})
	}
	for _, cause := range slices.Sorted(maps.Keys(count)) {
		if more := count[cause] - maxProblemRows; more > 0 {
			rows = append(rows, codeRow{why: fmt.Sprintf("stored code cannot be read (%s): in %d more catalogs", cause, more), help: codeRemedies[cause]})
		}
	}
	return rows
}

// codeRows returns a bucket's SHOW POOLING rows about stored code.
func (n *Node) codeRows(b Bucket) []codeRow {
	if b.Code == nil {
		return nil
	}
	s := b.Code.Status()
	if b.Gauges.Paused.Load() != 0 {
		s.Checked = 0 // a paused bucket runs no code checks, so do not report them as delayed
	}
	c := n.Config()
	return slices.Concat(codeRows(s, b.Code.Problems(), c.Pool.CodeChecksPerSecond == 0), loginCallerRows(b.Code.LoginCallers(), c), unreadableRows(b.Code))
}
