package configs

import (
	"fmt"
	"slices"
	"strings"
)

// UserRule is an entry of the users list: the settings for clients with a matching login name. The
// logins in auth.users, which the node authenticates itself, have the type [User].
type UserRule struct {
	User            string   `mapstructure:"user"`              // a pattern, as in Route
	Buckets         []string `mapstructure:"buckets"`           // empty: every bucket
	Databases       []string `mapstructure:"databases"`         // patterns; empty: every database
	Certificate     string   `mapstructure:"certificate"`       // required name in the client certificate; empty: any
	MaxConnections  int      `mapstructure:"max_connections"`   // per bucket and user; 0: unlimited
	MaxClients      int      `mapstructure:"max_clients"`       // per node and user; 0: unlimited
	LoginsPerSecond int      `mapstructure:"logins_per_second"` // per node and user; 0: unlimited
	Timeouts        `mapstructure:",squash"`
}

// MayUse reports whether clients of the user may use a database of a bucket.
func (u UserRule) MayUse(bucketID, database string) bool {
	if len(u.Buckets) > 0 && !containsFold(u.Buckets, bucketID) {
		return false
	}
	return len(u.Databases) == 0 || slices.ContainsFunc(u.Databases, func(d string) bool { return matchOrUnset(d, database) })
}

func (v *checker) users() {
	for i, u := range v.c.Users {
		path := indexPath("users", i)
		v.require(u.User != "", path+".user", u.User, "must be a user name or pattern")
		v.certificateName(path+".certificate", u.Certificate)
		v.count(path+".max_connections", u.MaxConnections, "unlimited")
		v.count(path+".max_clients", u.MaxClients, "unlimited")
		v.count(path+".logins_per_second", u.LoginsPerSecond, "unlimited")
		for j, id := range u.Buckets {
			v.bucketID(fmt.Sprintf("%s.buckets[%d]", path, j), id)
		}
		for j, d := range u.Databases {
			v.require(strings.TrimSpace(d) != "", fmt.Sprintf("%s.databases[%d]", path, j), d, "must be a database name or pattern")
		}
	}
}
