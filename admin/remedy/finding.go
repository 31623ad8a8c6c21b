package remedy

import (
	"strings"

	"sluice.internal/sluice.git/observation/readiness"
)

const (
	dynamicSQL             = "dynamic SQL" // ends the object of a pin for SQL whose text is built at run time
	dynamicSQLIsUnreadable = "No login or permission lets Sluice read dynamic SQL. "
	tablesAreSaved         = "None is needed. Sluice saves these tables while their client is idle, so the clients share connections."
	verifyTables           = "Run sluice verify with the application's login. If a check of tables fails, allow for pinned clients in max_connections."
	keepSessionPooling     = "Give the application a route with pooling: session."
	raiseMARSMemory        = "Raise proxy.mars_memory. A client can use a quarter of it for unread results."
	checkBucketUser        = "Check that the bucket's login works, and has VIEW DEFINITION in the database."
)

// ForFinding returns the remedies for a finding of the report. hasLogin means that the bucket has its own login.
func (a Applied) ForFinding(f readiness.Finding, hasLogin bool) string {
	switch f.Reason {
	case readiness.ReasonSavedTables:
		return tablesAreSaved
	case readiness.ReasonTableCheck:
		return verifyTables
	case readiness.ReasonSPIDAlias, readiness.ReasonValueLost:
		return keepSessionPooling
	case readiness.ReasonUnreadResults:
		return raiseMARSMemory
	}
	text := a.For(f.Reason)
	if hasLogin {
		text = strings.Replace(text, setBucketUser, checkBucketUser, 1)
	}
	dynamic := 0
	for _, e := range f.Examples {
		if strings.HasSuffix(e.Object, dynamicSQL) {
			dynamic++
		}
	}
	switch {
	case f.Reason != "unseen_code" || dynamic == 0:
		return text
	case dynamic == len(f.Examples):
		return dynamicSQLIsUnreadable + silenceCode
	}
	return dynamicSQLIsUnreadable + "For the other code: " + text
}
