package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/fileaccess"
	"sluice.internal/sluice.git/internal/platform/winservice"
	"sluice.internal/sluice.git/internal/plural"
)

// controlService runs an action of sluice service. Only the service manager uses the action "run".
func controlService(c *cobra.Command, args []string, name, dir string) error {
	if len(args) != 1 || args[0] != "run" && !slices.Contains(c.ValidArgs, args[0]) {
		return errors.New("specify one action: install, start, stop, restart or uninstall")
	}
	path, err := filepath.Abs(cmp.Or(dir, packageDir))
	if err = errors.Join(err, winservice.CheckName(name)); err != nil {
		return err
	}
	action, s, out := args[0], winservice.Service{Name: name, Dir: path}, c.OutOrStdout()
	if action == "run" {
		return runService(s)
	}
	if !fileaccess.Privileged() {
		return fmt.Errorf(`service %s requires elevation; open the prompt with "Run as administrator"`, action)
	}
	installed, err := winservice.Open(name)
	if action == "install" && errors.Is(err, winservice.ErrNotInstalled) {
		return installService(c, s, nil)
	} else if action == "start" && errors.Is(err, winservice.ErrNotInstalled) {
		return fmt.Errorf("%w; run sluice service install first", err)
	} else if err != nil {
		return err
	}
	defer installed.Close()
	if dir != "" && !strings.EqualFold(path, installed.Dir) {
		return fmt.Errorf("the service %s is already installed with the directory %s; omit --dir, or choose another --name", name, installed.Dir)
	}
	switch action {
	case "install":
		return installService(c, installed.Service, installed)
	case "start":
		return startService(c, installed)
	case "restart":
		if _, _, err := loadService(installed.Service); err != nil {
			return fmt.Errorf("the service was not restarted: %w", err)
		}
	}
	failure := installed.WatchFailure()
	wasRunning, err := installed.Stop(c.Context(), func() {
		fmt.Fprintln(out, "Draining the node. Clients that are still busy after shutdown_timeout are disconnected, and their transactions roll back.")
	})
	if why := failure(); why != "" {
		fmt.Fprintln(out, "warning: the service did not stop cleanly:", why)
	}
	switch {
	case err != nil:
		return err
	case action == "restart":
		return startService(c, installed)
	case action == "uninstall":
		if err := installed.Uninstall(); err != nil {
			return err
		}
		fmt.Fprintf(out, "Uninstalled the service %s. Its files remain in %s\n", name, installed.Dir)
	case wasRunning:
		fmt.Fprintf(out, "Stopped the service %s.\n", name)
	case installed.Failed():
		fmt.Fprintf(out, "The service %s is not running, because it failed. Windows may restart it; to prevent that, uninstall it.\n", name)
	default:
		fmt.Fprintf(out, "The service %s is not running.\n", name)
	}
	return nil
}

func startService(c *cobra.Command, s *winservice.Installed) error {
	wasRunning, err := s.Start(c.Context())
	if wasRunning {
		fmt.Fprintf(c.OutOrStdout(), "The service %s is already running.\n", s.Name)
	} else if err == nil {
		fmt.Fprintf(c.OutOrStdout(), "Started the service %s. Its log is %s\n", s.Name, s.LogFile())
	}
	return err
}

// installService installs s. If installed is not nil, it renews that service's permissions and settings instead.
func installService(c *cobra.Command, s winservice.Service, installed *winservice.Installed) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	if installed != nil && !strings.EqualFold(program, installed.Program) {
		return fmt.Errorf("the service %s is already installed with %s; uninstall it first, or choose another --name", s.Name, installed.Program)
	}
	src, err := serviceSources(s)
	if err != nil {
		return err
	}
	dir := fileaccess.ServiceDir{Path: s.Dir, Service: s.Name}
	if err := dir.Check(); err != nil {
		return err
	}
	cfg, err := loadAsService(c.Context(), src)
	if err != nil {
		return err
	}
	if err := check(c.Context(), cfg, false, false, c.OutOrStdout()); err != nil {
		return err
	}
	files, _ := configuredFiles(cfg)
	if err := dir.Grant(slices.Concat(src.Files, files, []string{src.EnvFile}), []string{s.LogDir(), cmp.Or(cfg.Limits.StateDir, s.StateDir())}); err != nil {
		return err
	}
	var warnings []string
	result := "Installed the service %s, which runs as %s with the files in %s\n"
	if installed == nil {
		warnings, err = s.Install(program, drainTime(cfg))
	} else {
		result = "The service %s is already installed. Renewed the permissions of %s in %s\n"
		warnings, err = installed.Configure(drainTime(cfg))
	}
	if err != nil {
		return err
	}
	for _, w := range append(warnings, fileaccess.ProgramWarnings(program, s.Name)...) {
		fmt.Fprintln(c.OutOrStdout(), "warning:", w)
	}
	fmt.Fprintf(c.OutOrStdout(), result, s.Name, s.Account(), s.Dir)
	return nil
}

// serviceSources changes to the service's directory, and returns its configuration files.
func serviceSources(s winservice.Service) (configs.Sources, error) {
	files := adminclient.ConfigFilesIn(s.Dir)
	if files == nil {
		return configs.Sources{}, fmt.Errorf("%s does not exist; create it with: sluice init --dir %s", filepath.Join(s.Dir, "buckets.yaml"), shellWord(s.Dir))
	}
	if err := fileaccess.CheckOwner(s.Dir); err != nil {
		return configs.Sources{}, err
	}
	return configs.Sources{Files: files, EnvFile: adminclient.EnvFile(files)}, os.Chdir(s.Dir)
}

// loadService is like load, but for the Windows service.
func loadService(s winservice.Service) (*configs.Config, readConfig, error) {
	src, err := serviceSources(s)
	if err != nil {
		return nil, nil, err
	}
	src.Lenient = true
	read := func() (*configs.Config, error) {
		// Fail if the environment file is unreadable. Load would only warn, and the node would run
		// without a token that the file sets.
		if f, err := os.Open(src.EnvFile); err == nil {
			f.Close()
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		cfg, err := configs.Load(src)
		if err == nil {
			cfg.Limits.StateDir = cmp.Or(cfg.Limits.StateDir, s.StateDir())
		}
		return cfg, err
	}
	cfg, err := read()
	return cfg, read, err
}

func runService(s winservice.Service) error {
	return s.Run(programVersion(), func(ctx context.Context, log io.Writer, serving func(winservice.Node)) error {
		served := &process{}
		err := serve(ctx, nil, host{
			log:  log,
			load: func() (*configs.Config, readConfig, error) { return loadService(s) },
			serving: func(p *process) {
				served = p
				config := p.node.Status().Config
				serving(winservice.Node{
					Stopping:  p.node.Stopping(),
					DrainTime: func() time.Duration { return drainTime(config()) },
					Reload: func() {
						select {
						case p.reload <- syscall.SIGHUP:
						default: // a reload is already waiting
						}
					},
				})
			},
		})
		if err == nil && served.interrupted > 0 {
			return fmt.Errorf("shutdown_timeout was reached, so the node disconnected %s; open transactions roll back", plural.Count(served.interrupted, "client"))
		}
		return err
	})
}

func drainTime(cfg *configs.Config) time.Duration {
	return cfg.ShutdownDelay + cfg.ShutdownPatience + cfg.ShutdownTimeout
}
