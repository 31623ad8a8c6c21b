package statement

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/internal/sqlquote"
)

// After an error, the text does not show whether REVERT has run, so the server is asked. SUSER_SNAME()
// names the impersonated context, and ORIGINAL_LOGIN() the original one. They are also equal if a login
// impersonates itself or its own user, so the probe rules out the impersonated names as well.

// noRevertPin names the pin for EXECUTE AS ... WITH NO REVERT, which lasts as long as the session.
const noRevertPin = "no revert"

// maxPrincipalBytes limits Pin.principals.
const maxPrincipalBytes = 4 << 10

// principalIn returns the name in the tokens of EXECUTE AS or SETUSER, or "" if it is not a literal.
func principalIn(toks []token) string {
	for i := range toks {
		if t := &toks[i]; t.isText() && !t.incomplete {
			return truncateName(t.value())
		}
	}
	return ""
}

// addPrincipal records that the session may run as the named user or login.
func (p *Pin) addPrincipal(name string) {
	if name == "" || !isVerbatimSafe(name) || len(p.principals) > maxPrincipalBytes {
		return
	}
	if entry := ", " + sqlquote.Unicode(name); !strings.Contains(p.principals+",", entry+",") {
		p.principals += entry
	}
}

// revertedCondition returns a T-SQL condition that is true if an ExecuteAs pin's impersonation has ended, or "" if it
// cannot end.
func (p *Pin) revertedCondition() string {
	if p.Name == noRevertPin {
		return ""
	}
	// Compare in upper case: ORIGINAL_LOGIN() may keep the client's spelling, and the database may be case-sensitive.
	condition := "UPPER(SUSER_SNAME()) = UPPER(ORIGINAL_LOGIN())"
	if names, ok := strings.CutPrefix(p.principals, ", "); ok {
		condition += " AND USER_NAME() NOT IN (" + names + ") AND SUSER_SNAME() NOT IN (" + names + ")"
	}
	return condition
}

// stillImpersonates reports whether a probe has run as another user, who may not see the client's state.
// answers has the probe's result for each pin in asked.
func stillImpersonates(asked []*Pin, answers []string) bool {
	for i, p := range asked {
		if p.Reason == ExecuteAs && answers[i] != "1" {
			return true
		}
	}
	return false
}

// Impersonating reports whether the client may be running as another user.
func (st *State) Impersonating() bool {
	return slices.ContainsFunc(st.pins, func(p Pin) bool { return p.Reason == ExecuteAs || p.Reason == AppRole })
}
