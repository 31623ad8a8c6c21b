package configs

import (
	"cmp"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Access holds the addresses and the token that a program needs to reach the HTTP ports of a node.
type Access struct {
	HealthAddr string // host:port on which the node serves /health
	DebugAddr  string // host:port on which the node serves /debug
	Token      Secret // admin.token
	TokenFrom  string // the file or environment variable that Token came from
	TokenErr   error  // the error, if any, that may have prevented reading Token
}

// LoadAccess reads only the configuration keys that Access needs, so that a node stays reachable
// while the rest of its configuration is invalid. It fails if the addresses cannot be
// determined.
func LoadAccess(src Sources) (Access, error) {
	ps := problems{lenient: true}
	env, envErr := readEnvironment(src.EnvFile, nativeEnvDialect())
	files := readFiles(src.Files, &ps)
	c, _ := merge(files, env, src.Flags, &ps)
	if err := ps.errorForKeys("", "proxy", "proxy.admin_addr", "proxy.health_check_port", "admin", "admin.debug_addr"); err != nil {
		return Access{}, err
	}
	secretFiles{given: c.origins, rank: rankOf(files), problems: &ps}.read(reflect.ValueOf(&c.Admin).Elem(), "admin")
	a := Access{HealthAddr: net.JoinHostPort(c.Proxy.AdminAddr, strconv.Itoa(c.Proxy.HealthCheckPort))}
	a.DebugAddr = cmp.Or(c.Admin.DebugAddr, a.HealthAddr)
	a.TokenErr = ps.errorForKeys("admin.token", "admin.token_file")
	if a.TokenErr != nil {
		return a, nil
	}
	from, _ := c.origins.find("admin.token")
	a.Token, a.TokenFrom = c.Admin.Token, cmp.Or(c.Admin.TokenFile, from.String())
	if a.Token == "" {
		a.TokenFrom, a.TokenErr = "", envErr
	}
	return a, nil
}

// errorForKeys returns the problems with these keys as an error, or nil. "" stands for a whole file.
func (ps *problems) errorForKeys(keys ...string) error {
	some := problems{list: slices.DeleteFunc(slices.Clone(ps.list), func(p Problem) bool { return !slices.Contains(keys, strings.ToLower(p.Key)) })}
	return some.err()
}
