package command

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/node/memlimit"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/crashes"
	"sluice.internal/sluice.git/internal/platform/sockets"
	"sluice.internal/sluice.git/internal/platform/statedir"
	"sluice.internal/sluice.git/limits/redisledger"
)

func serveCommand(rawArgs []string) *cobra.Command {
	c := &cobra.Command{
		Use:   "serve",
		Short: "Run a node",
		Long: `Run a node in the foreground. Without --config and --buckets, the node reads
proxy.yaml and buckets.yaml from --dir, or ` + packageDir + `.

Flags override environment variables, which override the files. For example, the
key proxy.listen_port is also SLUICE_PROXY_LISTEN_PORT and --proxy.listen_port.
Secrets and lists of entries, such as buckets and routes, have no flags.

` + byPlatform(`SIGHUP reloads the configuration, and SIGTERM or SIGINT shuts the node down
gracefully. SIGUSR2 upgrades the node in place, unless that would disconnect a
client. Unlike the signal, "sluice upgrade" prints the result.`, `"sluice reload" reloads the configuration, and Ctrl-C shuts the node down
gracefully. To run it in the background, see "sluice service --help".`),
		Example: `  sluice serve --config proxy.yaml --buckets buckets.yaml
  sluice serve --buckets buckets.yaml --proxy.pooling transaction`,
		SuggestFor: []string{"start", "run"},
		RunE: func(c *cobra.Command, _ []string) error {
			h := host{log: c.ErrOrStderr(), sources: new(configs.Sources)}
			h.load = func() (*configs.Config, readConfig, error) { return loadFrom(c, lenient, h.sources) }
			return serve(c.Context(), rawArgs, h)
		},
	}
	addConfigFlags(c)
	return c
}

// host holds the parts that differ between a node in the foreground and one in the Windows service.
type host struct {
	load    func() (*configs.Config, readConfig, error)
	sources *configs.Sources // set by load; nil in the Windows service, which takes over from no process
	log     io.Writer
	serving func(*process) // called when the node accepts clients; may be nil
}

// serve runs a node until it shuts down. An upgrade passes args to the new binary.
func serve(ctx context.Context, args []string, h host) error {
	// Install the handlers first, because by default these signals terminate the process.
	p := &process{args: args, reload: make(chan os.Signal, 1), upgrade: make(chan os.Signal, 1)}
	signal.Notify(p.reload, syscall.SIGHUP)
	signal.Notify(p.upgrade, upgradeSignal)
	defer signal.Stop(p.reload)
	defer signal.Stop(p.upgrade)
	p.logQueue = newLogQueue(h.log)
	defer p.logQueue.close()
	old, err := handover.Inherited()
	if err != nil {
		return err
	}
	var given *sockets.Sockets
	p.isMain = old == nil
	if !p.isMain {
		given, p.main = old.Sockets, old.Main
		go p.exitWithMain()
	} else if given, err = sockets.Inherited(); err != nil {
		return err
	}
	defer given.Close()
	configure := func() (*configs.Config, node.Options, error) { return p.configure(h, given) }
	if p.isMain {
		p.node, err = startConfigured(configure)
	} else {
		p.node, err = node.TakeOver(ctx, old, configure)
	}
	if err != nil {
		return err
	}
	if h.serving != nil {
		h.serving(p)
	}
	err = p.run(ctx)
	p.crashes.Leave() // not deferred, because a panic is a crash
	return err
}

// mutexProfileFraction makes /debug/pprof/mutex sample one in this many contention events. Profiling adds no
// cost to an uncontended mutex.
const mutexProfileFraction = 10

var errNoStateDir = errors.New("the node has no state directory; set limits.state_dir to a writable one")

// configure loads the configuration, and sets up the process for it.
func (p *process) configure(h host, given *sockets.Sockets) (*configs.Config, node.Options, error) {
	cfg, read, err := h.load()
	if err != nil {
		return nil, node.Options{}, err
	}
	raiseFileLimit()
	runtime.SetMutexProfileFraction(mutexProfileFraction)
	log := p.logQueue.logger(cfg.Log)
	redisledger.LogClient(log.Logger)
	p.log = log.Logger
	var noStateDir error
	if err := statedir.Create(cfg); err != nil {
		log.Error("failed to create a state directory, so pauses do not survive a restart; set limits.state_dir", "err", err)
		noStateDir = errNoStateDir
	}
	p.crashes = crashes.New(node.CrashDir(cfg), log.Logger)
	return cfg, node.Options{
		Log: log, Memory: memlimit.New(log.Logger), Version: programVersion(), Read: read, Sockets: given, Next: p.startSuccessor, Crashes: p.crashes,
		NoStateDir: noStateDir,
		OldVersion: func(ctx context.Context) node.OldVersion { return describeOldVersion(ctx, *h.sources, cfg) },
	}, nil
}

func startConfigured(configure func() (*configs.Config, node.Options, error)) (*node.Node, error) {
	cfg, o, err := configure()
	if err != nil {
		return nil, err
	}
	return createAndStartNode(cfg, o)
}

// createAndStartNode creates and starts a node.
func createAndStartNode(cfg *configs.Config, o node.Options) (*node.Node, error) {
	n, err := node.New(cfg, o)
	if err != nil {
		return nil, err
	}
	if err := n.Start(); err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}
