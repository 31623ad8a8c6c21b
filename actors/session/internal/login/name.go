package login

import "sluice.internal/sluice.git/tds"

// dropUnverifiedName leaves a login with one way to authenticate. With SSPI or a token, nothing
// checks the user name, so the name is removed and returned. The password is removed too, so that a
// server which ignores the token cannot accept a SQL login that the node treats as nameless.
func dropUnverifiedName(l *tds.Login7) (claimed string) {
	if !l.Integrated() {
		l.SSPI = nil // a server might prefer the SSPI data to the password
		if _, federated := l.Feature(tds.FeatureFedAuth); !federated {
			return ""
		}
	}
	claimed = l.UserName
	l.UserName, l.Password, l.NewPassword = "", "", ""
	l.OptionFlags3 &^= tds.LoginChangePassword
	return claimed
}
