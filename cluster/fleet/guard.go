package fleet

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits/redisledger"
)

// guardInstructions is a node's instructions to its guard. It is sent on standard input because it
// contains a password, and is sent again when a reload changes the settings for Redis.
type guardInstructions struct {
	State string        `json:"state"` // path of the node's state file
	Redis configs.Redis `json:"redis"`
	// Passwords for Redis and its Sentinels, as strings because JSON would mask a configs.Secret.
	Secrets [2]string     `json:"secrets"`
	Cluster string        `json:"cluster"`
	Loan    time.Duration `json:"loan"`
	GiveUp  time.Duration `json:"give_up"`
	Log     configs.Log   `json:"log"`
	// Authorities are the certificates that the node has read from redis.tls_ca_file, in DER.
	Authorities [][]byte `json:"authorities,omitempty"`
}

func instructionsFor(cfg *configs.Config, s *stateFile) guardInstructions {
	return guardInstructions{
		State: s.path, Loan: cfg.Limits.LoanTime, GiveUp: max(10*cfg.Limits.HoldTime, 10*time.Minute), Log: cfg.Log,
	}
}

// with returns o with the given settings for Redis.
func (o guardInstructions) with(s redisSettings) guardInstructions {
	o.Redis = s.redis
	o.Cluster = s.clusterName
	o.Authorities = s.authorities
	o.Secrets = [2]string{s.redis.Password.Reveal(), s.redis.SentinelPassword.Reveal()}
	return o
}

// redisSettings is the inverse of with.
func (o guardInstructions) redisSettings() redisSettings {
	cfg := configs.Defaults()
	cfg.Redis, cfg.Gossip.ClusterName = o.Redis, o.Cluster
	cfg.Redis.Password, cfg.Redis.SentinelPassword = configs.Secret(o.Secrets[0]), configs.Secret(o.Secrets[1])
	return redisSettings{cfg.Redis, o.Cluster, o.Authorities}
}

// Guard is the main function of a node's watchdog process. It waits for the node to exit. If the node
// has not left the fleet, Guard ends the node's ledger sessions, which releases its slots. A local
// process learns from the kernel at once that the node and its sockets are gone. Other nodes would
// have to wait for the slot timeout.
func Guard(ctx context.Context, in io.Reader, logger func(configs.Log) *slog.Logger) error {
	orders := json.NewDecoder(in)
	var o guardInstructions
	if err := orders.Decode(&o); err != nil {
		return fmt.Errorf("guard: read instructions: %w", err)
	}
	log := logger(o.Log)
	last := lastInstructions(orders, o)
	if err := waitForParent(ctx); err != nil {
		return err
	}
	o = <-last // does not block for long, because the node's end of the pipe is closed
	f, err := os.Open(o.State)
	if err != nil {
		return fmt.Errorf("guard: %w", err)
	}
	defer f.Close()
	r, err := readState(f)
	if err != nil {
		return fmt.Errorf("guard: %s: %w", o.State, err)
	}
	if len(r.Sessions) == 0 {
		return nil // the node shut down gracefully
	}
	log.Warn("node exited without leaving the fleet; releasing its slots", "pid", r.PID, "sessions", len(r.Sessions))
	redisledger.LogClient(log)
	l, err := o.redisSettings().open(nil)
	if err != nil {
		return err
	}
	defer func() {
		if err := l.Close(); err != nil {
			log.Debug("failed to close Redis connection", "err", err)
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, o.GiveUp)
	defer cancel()
	return reportDeath(ctx, l, r, o.Loan, log)
}

// lastInstructions keeps reading the node's instructions in the background, until the input ends or is
// invalid. The returned channel then delivers the last complete instructions, or o if no more arrived.
func lastInstructions(in *json.Decoder, o guardInstructions) <-chan guardInstructions {
	last := make(chan guardInstructions, 1)
	go func() {
		for {
			next := guardInstructions{}
			if in.Decode(&next) != nil {
				last <- o
				return
			}
			o = next
		}
	}()
	return last
}
