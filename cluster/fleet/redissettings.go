package fleet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/startupkey"
	"sluice.internal/sluice.git/limits/redisledger"
)

// ErrRedisRejected marks the error of a reload that applied everything but the settings for Redis.
var ErrRedisRejected = errors.New("the configuration was reloaded, except for the Redis login and TLS settings")

// redisSettings is everything that a connection to the ledger needs. It refers to no file, because a
// file may later hold something that Redis has rejected.
type redisSettings struct {
	redis       configs.Redis
	clusterName string
	authorities [][]byte // the certificates of redis.tls_ca_file, in DER
}

func loadRedisSettings(cfg *configs.Config) (redisSettings, error) {
	s := redisSettings{redis: cfg.Redis, clusterName: cfg.Gossip.ClusterName}
	if !s.redis.TLS || s.redis.TLSCAFile == "" {
		return s, nil
	}
	certificates, err := configs.LoadCertificates(s.redis.TLSCAFile)
	if err != nil {
		return s, fmt.Errorf("redis.tls_ca_file: %w", err)
	}
	for _, c := range certificates {
		s.authorities = append(s.authorities, c.Raw)
	}
	return s, nil
}

func (s redisSettings) ledgerConfig() redisledger.Config {
	r := s.redis
	c := redisledger.Config{
		Addrs: r.Seeds(), Username: r.Username, Password: r.Password.Reveal(), DB: r.DB, MasterName: r.MasterName,
		SentinelUsername: r.SentinelUsername, SentinelPassword: r.SentinelPassword.Reveal(), Cluster: r.Cluster,
		PoolSize: r.PoolSize, DialTimeout: r.DialTimeout, ReadTimeout: r.ReadTimeout, WriteTimeout: r.WriteTimeout,
		Key: redisledger.Key(s.clusterName),
	}
	if !r.TLS {
		return c
	}
	c.TLS = &tls.Config{MinVersion: tls.VersionTLS12, ServerName: r.TLSServerName, InsecureSkipVerify: r.TLSSkipVerify}
	if r.TLSCAFile != "" {
		c.TLS.RootCAs = x509.NewCertPool()
		for _, der := range s.authorities {
			if authority, err := x509.ParseCertificate(der); err == nil { // loadRedisSettings has parsed it before
				c.TLS.RootCAs.AddCert(authority)
			}
		}
	}
	return c
}

// RedisReload is what a reload will do with the settings for Redis.
type RedisReload struct {
	// Config is the configuration to apply. It has the running values of the Redis keys that must not change.
	Config *configs.Config
	// Rejection is why the settings in the files do not work, or nil.
	Rejection error

	next    *redisSettings // nil if the running settings stay
	failure error          // why Redis could not test next
	waiting bool           // the files describe another Redis, whose settings wait for a restart
}

// PlanRedisReload tests the Redis settings in files on a new connection, for a few seconds at most, and
// changes nothing. running is the configuration in effect. Reloads must not run concurrently.
func (f *Fleet) PlanRedisReload(running, files *configs.Config) (RedisReload, error) {
	if f.standalone {
		return RedisReload{Config: files}, nil
	}
	kept := withReloadableRedisKeys(files, running.Redis)
	if !sameRedis(running.Redis, files.Redis) {
		return RedisReload{Config: kept, waiting: !reflect.DeepEqual(kept.Redis, files.Redis)}, nil
	}
	next, err := loadRedisSettings(files.Running(running))
	if err != nil {
		return RedisReload{}, err
	}
	if !f.redisUntested && reflect.DeepEqual(next, f.redis) {
		return RedisReload{Config: files}, nil
	}
	ctx, cancel := context.WithTimeout(f.ctx, callTimeout(f.params))
	defer cancel()
	err = redisledger.Try(ctx, next.ledgerConfig())
	if errors.Is(err, redisledger.ErrRejected) {
		return RedisReload{Config: kept, Rejection: fmt.Errorf("redis: %w (check %s, and reload again)", err, reloadableRedisKeys)}, nil
	}
	return RedisReload{Config: files, next: &next, failure: err}, nil
}

const reloadableRedisKeys = "redis.username, redis.password, redis.tls_server_name and redis.tls_ca_file"

// withReloadableRedisKeys returns a copy of cfg that has the reloadable keys of r.
func withReloadableRedisKeys(cfg *configs.Config, r configs.Redis) *configs.Config {
	c := *cfg
	c.Redis.Username = r.Username
	c.Redis.Password = r.Password
	c.Redis.PasswordFile = r.PasswordFile
	c.Redis.TLSServerName = r.TLSServerName
	c.Redis.TLSCAFile = r.TLSCAFile
	return &c
}

// sameRedis reports whether a and b reach the same servers in the same way. If not, the login and the TLS
// settings of one are not meant for the other.
func sameRedis(a, b configs.Redis) bool {
	return slices.Equal(a.Seeds(), b.Seeds()) && a.MasterName == b.MasterName && a.Cluster == b.Cluster && a.TLS == b.TLS && a.TLSSkipVerify == b.TLSSkipVerify
}

// ApplyRedisReload gives the planned settings to the ledger's clients and to the guard. It returns the
// changes that no key shows, and warnings for the operator.
func (f *Fleet) ApplyRedisReload(p RedisReload) (changed, warnings []string) {
	if p.waiting {
		f.log.Warn("new Redis credentials take effect after a restart, because other Redis settings changed too", "hint", "to apply them, "+startupkey.Action())
		return nil, []string{"the Redis login and TLS settings are not applied until you " + startupkey.Action() + ", because the address of Redis or its use of TLS changed too"}
	}
	if p.next == nil {
		return nil, nil
	}
	if !slices.EqualFunc(p.next.authorities, f.redis.authorities, slices.Equal) {
		changed = append(changed, "Redis CA certificates replaced")
	}
	f.redis = *p.next
	f.redisUntested = p.failure != nil
	f.shared.Use(f.redis)
	if p.failure != nil {
		f.log.Warn("Redis is unreachable; applying its new settings untested", "err", p.failure)
		warnings = append(warnings, fmt.Sprintf("Redis is unreachable, so its login and TLS settings are applied untested (%v)", p.failure))
	}
	if err := f.guard.use(f.redis); err != nil {
		const text = "failed to send the new Redis settings to the watchdog process; after a crash, slots may stay reserved for limits.hold_time"
		f.log.Warn(text, "err", err)
		warnings = append(warnings, text)
	}
	return changed, warnings
}
