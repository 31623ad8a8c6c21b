package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestNewPasswordExemptsALoginThatKeepsItsAccess(t *testing.T) {
	const password = "ALTER LOGIN a WITH PASSWORD = 'p'"
	for _, c := range []struct{ text, want string }{
		{password + ", DEFAULT_LANGUAGE = British", ""},
		{password + " OLD_PASSWORD = 'o', NAME = b", ""},
		{"ALTER LOGIN a WITH DEFAULT_DATABASE = [x], NO CREDENTIAL, CHECK_POLICY = OFF, PASSWORD = 0x01 HASHED", ""},
		{"ALTER LOGIN [A] WITH DEFAULT_DATABASE = x " + password, ""},
		{password + " EXEC sp_defaultdb 'a', 'x'", ""},
		{"EXEC sp_password NULL, 'p', 'a' EXEC sp_defaultdb 'a', 'x'", ""},
		{"EXEC('ALTER LOGIN a WITH DEFAULT_DATABASE = ' + @d + ', PASSWORD = ' + @p)", ""},
		{password + " ALTER LOGIN a DISABLE", "a"},
		{"ALTER LOGIN a DISABLE; " + password + ", DEFAULT_DATABASE = x", "a"},
		{password + " DROP LOGIN a", "a"},
		{password + " EXEC sp_droplogin 'a'", "a"},
		{password + " ALTER LOGIN b WITH DEFAULT_DATABASE = x", "b"},
		{"ALTER LOGIN a WITH DEFAULT_DATABASE = password", "a"},
		{"ALTER LOGIN a WITH DEFAULT_DATABASE = x UPDATE t SET n = 1, password = 'p'", "a"},
		{"ALTER LOGIN a WITH CHECK_POLICY = OFF SELECT id, name FROM t", ""},
		{"ALTER LOGIN a WITH CHECK_POLICY = OFF,", ""},
	} {
		_, _, logins := Affected(tds.PacketSQLBatch, tds.AppendUTF16(nil, c.text), true, tds.V71)
		if got := strings.Join(logins, ","); got != c.want {
			t.Errorf("%s: %q, want %q", c.text, got, c.want)
		}
	}
}
