package sandbox

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestDefaultLanguage(t *testing.T) {
	s := start(t, Options{})
	connect(t, s, tds.Login7{}).batch("CREATE LOGIN joe WITH PASSWORD = 'p' ALTER LOGIN joe WITH DEFAULT_LANGUAGE = German")
	for requested, want := range map[string]string{"": "[Deutsch]", "British": "[British]"} {
		c := connect(t, s, tds.Login7{UserName: "joe", Password: "p", Language: requested})
		if got := formatRows(c.batch("SELECT @@LANGUAGE")); got != want {
			t.Errorf("language %q: %s, want %s", requested, got, want)
		}
	}
}

func TestCreateLogin(t *testing.T) {
	s := start(t, Options{Databases: []string{"app1", "app2"}, Logins: map[string]Login{"sa": {}, "app": {Password: "p"}}})
	admin := connect(t, s, tds.Login7{})
	const refused = "ERR:18456"
	for _, step := range []struct{ sql, failure, user, password, want string }{
		{"CREATE LOGIN joe WITH PASSWORD = 'it''s', CHECK_POLICY = OFF", "", "JOE", "it's", "[master]"},
		{"", "", "joe", "other", refused},
		{"ALTER LOGIN joe WITH PASSWORD = N'new' OLD_PASSWORD = 'it''s', DEFAULT_DATABASE = [app2]", "", "joe", "new", "[app2]"},
		{"", "", "joe", "it's", refused},
		{"ALTER LOGIN joe DISABLE", "", "joe", "new", refused},
		{"ALTER LOGIN joe ENABLE", "", "joe", "new", "[app2]"},
		{"DROP LOGIN joe", "", "joe", "new", refused},
		{"EXEC sp_addlogin 'ann', 'secret', 'app1'", "", "ann", "secret", "[app1]"},
		{"CREATE SERVER ROLE ops", "", "ops", "", refused},
		{"CREATE LOGIN win FROM WINDOWS", "ERR:40517", "win", "", refused},
		{"CREATE LOGIN bob WITH PASSWORD = 0x01 HASHED", "ERR:40517", "bob", "", refused},
		{"CREATE LOGIN bob WITH PASSWORD = 'b', DEFAULT_DATABASE = missing", "ERR:15010", "bob", "b", refused},
		{"CREATE LOGIN App WITH PASSWORD = 'q'", "ERR:15025", "app", "q", refused},
		{"ALTER LOGIN app WITH PASSWORD = 'q'", "ERR:40517", "app", "p", "[app1]"},
	} {
		if got := formatRows(admin.batch(step.sql)); got != step.failure {
			t.Errorf("%s: %q, want %q", step.sql, got, step.failure)
		}
		c := dial(t, s)
		c.preLogin(tds.EncryptNotSupported)
		got := formatRows(c.login(tds.Login7{UserName: step.user, Password: step.password}))
		if got == "" {
			got = formatRows(c.batch("SELECT DB_NAME()"))
		}
		if got != step.want {
			t.Errorf("after %q, %s with %q: %s, want %s", step.sql, step.user, step.password, got, step.want)
		}
	}
}
