package command

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/fileaccess"
)

const (
	redisPasswordFile = "redis.password"
	gossipKeyFile     = "gossip.key"
	recoveryKeyFile   = "recovery.key"
	stopTimeoutFile   = "stop-timeout.conf"
	witnessCount      = 3
)

const stopTimeoutDropIn = `# Copy this file to /etc/systemd/system/sluice.service.d/.
[Service]
# The sum of shutdown_delay, shutdown_patience and shutdown_timeout, and 15 s to close.
TimeoutStopSec=43455
`

// fleetPreset is the part of the preset for a fleet behind a Network Load Balancer. A test keeps it equal to the files
// in docker/aws.
type fleetPreset struct {
	name, nodeList         string
	redis, redisServerName string
}

func (f *fleetPreset) register(flags *pflag.FlagSet) {
	flags.StringVar(&f.name, "fleet", "", "with --preset, also write the settings and keys of a fleet with this `name`")
	flags.StringVar(&f.nodeList, "nodes", "", "with --fleet, the `addresses` of three or more nodes, separated by commas; the first three are the witnesses")
	flags.StringVar(&f.redis, "redis", "", "with --fleet, the `host:port` of Redis, which must have TLS and a password")
	flags.StringVar(&f.redisServerName, "redis-server-name", "", "with --fleet, the `name` in the certificate of Redis, if --redis is a DNS alias")
}

func (f fleetPreset) isSet() bool { return f != fleetPreset{} }

func (f fleetPreset) nodes() []string {
	return strings.Fields(strings.ReplaceAll(strings.ToLower(f.nodeList), ",", " "))
}

func nodeName(index int) string { return fmt.Sprint("node-", index+1) }

func (f fleetPreset) validate() error {
	nodes := f.nodes()
	switch {
	case !f.isSet():
		return nil
	case f.name == "" || f.nodeList == "" || f.redis == "":
		return errors.New("a fleet needs all of --fleet, --nodes and --redis")
	case len(nodes) < witnessCount || len(slices.Compact(slices.Sorted(slices.Values(nodes)))) < len(nodes):
		return fmt.Errorf("--nodes %q: must list %d or more different addresses, separated by commas", f.nodeList, witnessCount)
	case f.redisServerName != "" && !configs.IsHost(f.redisServerName):
		return fmt.Errorf("--redis-server-name %q: must be a host name, without a port", f.redisServerName)
	}
	return f.validateAsKeys()
}

// validateAsKeys applies the configuration's rules to the flags, so that a mistake is found before a file is written.
func (f fleetPreset) validateAsKeys() error {
	cfg := configs.Defaults()
	cfg.Gossip.ClusterName = f.name
	cfg.Gossip.Join = f.nodes()
	cfg.Redis.Addr = f.redis
	invalid, ok := errors.AsType[*configs.Error](cfg.Validate())
	if !ok {
		return nil
	}
	for _, flag := range []struct{ key, name, value string }{
		{"gossip.cluster_name", "--fleet", f.name},
		{"gossip.join", "--nodes", f.nodeList},
		{"redis.addr", "--redis", f.redis},
	} {
		for _, problem := range invalid.Problems {
			if strings.HasPrefix(problem.Key, flag.key) {
				return fmt.Errorf("%s %q: %s", flag.name, flag.value, problem.Want)
			}
		}
	}
	return nil // the other problems are those of an incomplete configuration
}

func checkRedisPassword(dir string) error {
	path := filepath.Join(dir, redisPasswordFile)
	if _, err := configs.ReadSecretFile(path); err != nil {
		return fmt.Errorf("first save the password of Redis, which is ElastiCache's AUTH token, as %s (%w)", path, err)
	}
	return nil
}

func (f fleetPreset) settings(dir string) []setting {
	witnesses := make([]string, witnessCount)
	for i := range witnesses {
		witnesses[i] = nodeName(i)
	}
	return []setting{
		{"proxy.keep_port_open", true, "the load balancer must check /health/ready"},
		{"redis.addr", f.redis, "a change drains every node"},
		{"redis.tls", true, ""},
		{"redis.tls_server_name", f.redisServerName, "the name in its certificate; empty: the host of addr"},
		{"redis.password_file", filepath.Join(dir, redisPasswordFile), ""},
		{"gossip.cluster_name", f.name, "give each fleet its own, and each server only one fleet"},
		{"gossip.join", f.nodes(), ""},
		{"gossip.secret_key_file", filepath.Join(dir, gossipKeyFile), ""},
		{"recovery.key_file", filepath.Join(dir, recoveryKeyFile), ""},
		{"limits.witnesses", witnesses, "one in each Availability Zone"},
		{"limits.failover_lag", "12s", "min-replicas-max-lag plus 2s"},
		{"log.format", "json", ""},
		{"shutdown_delay", "3m", "until the load balancer sends no more new connections"},
		{"shutdown_patience", "12h", "until users have closed their programs"},
		{"shutdown_timeout", "60s", "TimeoutStopSec in " + stopTimeoutFile + " must exceed the sum of these three"},
	}
}

// writeFleetFiles writes the keys and the stop timeout. It keeps existing keys, which other nodes may use.
func writeFleetFiles(dir string, settings, secrets fileaccess.Readers, out io.Writer) error {
	for _, name := range []string{gossipKeyFile, recoveryKeyFile} {
		if err := createOrKeep(filepath.Join(dir, name), newKey(), "", secrets, out); err != nil {
			return err
		}
	}
	return createOrKeep(filepath.Join(dir, stopTimeoutFile), stopTimeoutDropIn, "", settings, out)
}

func (f fleetPreset) printCopySteps(out io.Writer, dir string) {
	fmt.Fprintf(out, "\nCopy %s to the other nodes, with its owners and modes. Do not run init there.\n"+
		"On each node, copy %s to /etc/systemd/system/sluice.service.d/, run\n"+
		"systemctl daemon-reload, and add the node's name to sluice.env:\n\n", dir, stopTimeoutFile)
	for i, address := range f.nodes() {
		fmt.Fprintf(out, "  on %s: SLUICE_PROXY_INSTANCE_ID=%s\n", address, nodeName(i))
	}
}
