package login

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestLoginHasOneWayToAuthenticate(t *testing.T) {
	sql := tds.Login7{UserName: "hr", Password: "old", NewPassword: "new", OptionFlags3: tds.LoginChangePassword, SSPI: []byte("ticket")}
	windows, token := sql, sql
	windows.OptionFlags2 = tds.LoginIntegratedSecurity
	token.Features = []tds.Feature{{ID: tds.FeatureFedAuth}}
	for _, l := range []tds.Login7{windows, token} {
		claimed := dropUnverifiedName(&l)
		if claimed != "hr" || l.UserName+l.Password+l.NewPassword != "" || l.OptionFlags3 != 0 || (l.SSPI != nil) != l.Integrated() {
			t.Errorf("claimed %q; left %v with SSPI %q", claimed, l, l.SSPI)
		}
	}
	if claimed := dropUnverifiedName(&sql); claimed != "" || sql.UserName != "hr" || sql.Password != "old" || sql.NewPassword != "new" || sql.SSPI != nil {
		t.Errorf("claimed %q; left %v with SSPI %q", claimed, sql, sql.SSPI)
	}
}

func TestCertificateForTheUserNeedsAName(t *testing.T) {
	c := &Certificate{names: []string{"app-"}}
	if c.matchesRule("app-{user}", "") || !c.matchesRule("app-", "") {
		t.Error("only a rule without {user} can accept a client without a name")
	}
}
