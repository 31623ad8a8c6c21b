package sandbox

import (
	"crypto/subtle"
	"strings"
)

// findContainedUser looks up a contained database user, which is distinct from a server login of the same
// name. found is false if the database has no such user.
func (o *Options) findContainedUser(database, user, password string) (l Login, found, right bool) {
	for _, u := range o.Contained {
		if strings.EqualFold(u.Database, database) && strings.EqualFold(u.Name, user) {
			return Login{Password: u.Password, Database: u.Database}, true, subtle.ConstantTimeCompare([]byte(u.Password), []byte(password)) == 1
		}
	}
	return l, false, false
}

// ContainedUser is a user that exists in only one database and has its own password.
type ContainedUser struct{ Database, Name, Password string }
