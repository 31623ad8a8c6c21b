package configs

import (
	"fmt"
	"strings"
)

// Admin controls who may inspect and administer a node. HTTP accepts the logins in Users, callers
// with the token and, if no token is set, local callers. TDS accepts only the logins in Users.
type Admin struct {
	Token     Secret `mapstructure:"token" live:"true"`
	TokenFile string `mapstructure:"token_file" live:"true" usage:"file that contains admin.token"`
	// MetricsToken is separate from Token, which grants more than read access.
	MetricsToken     Secret      `mapstructure:"metrics_token" live:"true" usage:"bearer token required for /metrics (empty: no authentication)"`
	MetricsTokenFile string      `mapstructure:"metrics_token_file" live:"true" usage:"file that contains admin.metrics_token"`
	DebugAddr        string      `mapstructure:"debug_addr" usage:"host:port of a separate listener for /debug (empty: use the health port)"`
	Database         string      `mapstructure:"database" live:"true" usage:"database that admin.users log in to for the console"`
	Statements       int         `mapstructure:"statements" usage:"maximum number of distinct normalized statements that SHOW STATEMENTS tracks (0: none)"`
	Users            []AdminUser `mapstructure:"users" live:"true"`
}

// AdminUser is a console login. The console is disabled if there are none.
type AdminUser struct {
	User         string   `mapstructure:"user"`
	Password     Secret   `mapstructure:"password"`
	PasswordFile string   `mapstructure:"password_file"`
	Roles        []string `mapstructure:"roles"`
}

// The roles of the console. Each includes those before it.
const (
	RoleStats    = "stats"    // read-only access
	RoleOperator = "operator" // pause and resume buckets, disconnect clients
	RoleAdmin    = "admin"    // reload and drain the node
)

func adminUserKey(i int, name string) string { return fmt.Sprintf("admin.users[%d].%s", i, name) }

func (v *checker) admin() {
	oneOf(v, "log.level", v.c.Log.Level, "debug", "info", "warn", "error")
	oneOf(v, "log.format", v.c.Log.Format, "text", "json")
	v.count("admin.statements", v.c.Admin.Statements, "none")
	v.count("log.client_sample", v.c.Log.ClientSample, "none")
	v.notNegative("log.client_slow", v.c.Log.ClientSlow, "never")
	a := v.c.Admin
	if addr := a.DebugAddr; addr != "" {
		v.hostPort("admin.debug_addr", addr)
	}
	if len(a.Users) > 0 {
		v.require(a.Database != "", "admin.database", a.Database, "is required when admin.users is set")
	}
	for _, b := range v.c.EffectiveBuckets() {
		if len(a.Users) > 0 && containsFold(b.Databases, a.Database) {
			v.require(false, "admin.database", a.Database, "conflicts with a database of bucket "+b.ID+"; choose another name for the console")
		}
	}
	seen := map[string]bool{}
	for i, u := range a.Users {
		name := strings.ToLower(u.User)
		v.require(u.User != "", adminUserKey(i, "user"), u.User, "must be the name that the operator logs in with")
		v.require(!seen[name] || name == "", adminUserKey(i, "user"), u.User, "must be unique")
		v.require(u.Password != "", adminUserKey(i, "password"), u.Password, "must be the password that the operator logs in with")
		v.require(len(u.Roles) > 0, adminUserKey(i, "roles"), u.Roles, "must name at least one of stats, operator and admin")
		for j, r := range u.Roles {
			oneOf(v, fmt.Sprintf("%s[%d]", adminUserKey(i, "roles"), j), strings.ToLower(r), RoleStats, RoleOperator, RoleAdmin)
		}
		seen[name] = true
	}
}
