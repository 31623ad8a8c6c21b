package configs

// TenantBy selects the client attribute that identifies a tenant.
type TenantBy string

// The values of TenantBy.
const (
	TenantOff         TenantBy = "off"
	TenantUser        TenantBy = "user"
	TenantDatabase    TenantBy = "database"
	TenantApplication TenantBy = "application"
	TenantAddress     TenantBy = "address"
	TenantServerName  TenantBy = "server_name"
)

// Fairness configures how clients share a bucket's connections under contention.
type Fairness struct {
	Tenant         TenantBy     `mapstructure:"tenant" live:"true" usage:"login attribute that identifies a tenant: off, user, database, application, address or server_name"`
	MaxConnections int          `mapstructure:"max_connections" live:"true" usage:"maximum number of connections per bucket that one tenant may use concurrently (0: unlimited)"`
	Tenants        []TenantRule `mapstructure:"tenants" live:"true"`
}

// TenantRule holds the settings for the tenants that match a pattern.
type TenantRule struct {
	Tenant         string `mapstructure:"tenant"` // a pattern, as in Route
	Weight         int    `mapstructure:"weight" default:"1"`
	MaxConnections *int   `mapstructure:"max_connections" default:"fairness.max_connections"`
}

// Clients holds the limits that apply to clients before a node serves them.
type Clients struct {
	MaxPerAddress    int `mapstructure:"max_per_address" live:"true" usage:"maximum number of clients logged in to this node from one address (0: unlimited)"`
	LoginsPerAddress int `mapstructure:"logins_per_address" live:"true" usage:"maximum number of logins per second to this node from one address (0: unlimited)"`
	FailedLogins     int `mapstructure:"failed_logins" live:"true" usage:"number of failed logins for a user from one address after which further attempts are throttled (0: never; unset: 10 for mapped users and console users only)"`
	MaxHandshakes    int `mapstructure:"max_handshakes" live:"true" usage:"maximum number of concurrent TLS handshakes with clients (0: unlimited)"`
}

func (v *checker) fairness() {
	f, c := v.c.Fairness, v.c.Clients
	oneOf(v, "fairness.tenant", f.Tenant, TenantOff, TenantUser, TenantDatabase, TenantApplication, TenantAddress, TenantServerName)
	v.count("fairness.max_connections", f.MaxConnections, "unlimited")
	for i, t := range f.Tenants {
		path := indexPath("fairness.tenants", i)
		v.require(t.Tenant != "", path+".tenant", t.Tenant, "must be a tenant name or pattern")
		v.require(t.Weight >= 0 && t.Weight <= 1000, path+".weight", t.Weight, "must be from 1 to 1000")
		v.count(path+".max_connections", or(t.MaxConnections, 0), "unlimited")
	}
	v.count("clients.max_per_address", c.MaxPerAddress, "unlimited")
	v.count("clients.logins_per_address", c.LoginsPerAddress, "unlimited")
	v.count("clients.failed_logins", c.FailedLogins, "never")
	v.count("clients.max_handshakes", c.MaxHandshakes, "unlimited")
	v.count("pool.login_rate", v.c.Pool.LoginRate, "unlimited")
	v.count("pool.reserve_connections", v.c.Pool.ReserveConnections, "no reserve")
	for i, b := range v.c.Buckets {
		if n := or(b.ReserveConnections, max(v.c.Pool.ReserveConnections, 0)); n != 0 {
			v.require(n > 0 && n < b.MaxConnections, bucketKey(i, "reserve_connections"), n, "must be 0 (no reserve) or more, and less than max_connections")
		}
		v.count(bucketKey(i, "login_rate"), or(b.LoginRate, 0), "unlimited")
	}
}

// fairnessWarnings warns about fairness settings that have no effect.
func (c *Config) fairnessWarnings() []string {
	if f := c.Fairness; f.Tenant == TenantOff && (len(f.Tenants) > 0 || f.MaxConnections > 0) {
		return []string{"fairness has no effect: fairness.tenant is off; set it to the attribute that identifies a tenant, such as database"}
	}
	return nil
}

// defaultOwnFailedLogins limits the guesses at passwords that no server's lockout protects.
const defaultOwnFailedLogins = 10

// OwnFailedLogins returns clients.failed_logins for the passwords that the node checks itself: those of mapped users and
// console users.
func (c *Config) OwnFailedLogins() int {
	if c.Clients.FailedLogins == 0 && !c.origins.has("clients.failed_logins") {
		return defaultOwnFailedLogins
	}
	return c.Clients.FailedLogins
}
