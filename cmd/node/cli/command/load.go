package command

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/statedir"
	"sluice.internal/sluice.git/routing/rules"
)

// addConfigFlags adds the flags that load reads: the files, and one flag per
// configuration key.
func addConfigFlags(c *cobra.Command) {
	addFileFlags(c)
	keys := pflag.NewFlagSet("", pflag.ContinueOnError)
	keys.SortFlags = false
	configs.RegisterFlags(keys)
	keys.VisitAll(func(f *pflag.Flag) {
		f.Annotations = map[string][]string{sectionAnnotation: {keySection(f.Name)}}
		c.Flags().AddFlag(f)
	})
}

func addFileFlags(c *cobra.Command) {
	c.Flags().String("dir", "", "configuration `directory` (default "+packageDir+")")
	c.Flags().StringArray("config", nil, "node settings `file` (proxy.yaml); if repeated, later files override earlier ones, key by key")
	c.Flags().StringArray("buckets", nil, "`file` that lists the SQL Server instances (buckets.yaml); read after all --config files")
}

// strictness is how load treats input that is probably a mistake.
type strictness int

const (
	strict  strictness = iota // fail; used by sluice check and verify, which run outside the service
	lenient                   // warn, so that a node that has run with this input can restart
)

// readConfig reads the configuration from its sources.
type readConfig = func() (*configs.Config, error)

// load reads the configuration that the flags of c specify. It also returns a
// function that reads it again.
func load(c *cobra.Command, mode strictness) (cfg *configs.Config, read readConfig, err error) {
	return loadFrom(c, mode, new(configs.Sources))
}

// loadFrom is like load, but also stores the chosen sources in src.
func loadFrom(c *cobra.Command, mode strictness, src *configs.Sources) (cfg *configs.Config, read readConfig, err error) {
	files, err := filesInDir(c, c.Flag("dir").Value.String())
	if files != nil {
		_, err = enterDir(filepath.Dir(files[0]))
	}
	if err != nil {
		return nil, nil, err
	}
	*src = configs.Sources{Files: append(files, namedFiles(c)...), Flags: c.Flags(), Lenient: mode == lenient}
	stray := rejectArguments(c, c.Flags().Args())
	read = func() (cfg *configs.Config, err error) {
		if mode == strict { // read the environment file here; a node gets those variables from its service manager
			src.EnvFile = adminclient.EnvFile(src.Files)
			cfg, err = loadAsService(c.Context(), *src)
		} else {
			cfg, err = configs.Load(*src)
		}
		if err == nil {
			statedir.Find(cfg)
			cfg.Warnings = append(cfg.Warnings, rules.Warnings(cfg)...)
		}
		switch {
		case stray == nil:
		case err != nil:
			err = fmt.Errorf("%w; ignored: %w", err, stray)
		default: // a stray argument is only a warning; see warnOfArguments
			cfg.Warnings = append(cfg.Warnings, "ignored: "+stray.Error())
		}
		return cfg, err
	}
	cfg, err = read()
	if err != nil && len(src.Files) == 0 {
		if mode == strict && stray != nil {
			return nil, nil, stray // "check my.yaml" must not validate other files instead
		}
		src.Files = adminclient.ConfigFilesIn(packageDir)
		if src.Files == nil {
			return nil, nil, fmt.Errorf("%w; neither --config nor --buckets was given, and %s does not exist: run sluice init to create it", err, filepath.Join(packageDir, "buckets.yaml"))
		}
		if _, err := enterDir(packageDir); err != nil {
			return nil, nil, err
		}
		cfg, err = read()
	}
	return cfg, read, err
}

// namedFiles returns the files of --config and --buckets, in the order in which they are read.
func namedFiles(c *cobra.Command) (files []string) {
	for _, flag := range []string{"config", "buckets"} {
		for _, file := range c.Flag(flag).Value.(pflag.SliceValue).GetSlice() {
			if file != "" {
				files = append(files, file)
			}
		}
	}
	return files
}

// filesInDir returns the configuration files of --dir, or nil if dir is empty.
func filesInDir(c *cobra.Command, dir string) ([]string, error) {
	if dir == "" {
		return nil, nil
	}
	if len(namedFiles(c)) > 0 {
		return nil, errors.New("--dir cannot be used together with --config or --buckets")
	}
	if onWindows { // the paths must stay valid after enterDir changes the directory
		if absolute, err := filepath.Abs(dir); err == nil {
			dir = absolute
		}
	}
	if files := adminclient.ConfigFilesIn(dir); files != nil {
		return files, nil
	}
	return nil, fmt.Errorf("%s does not exist", filepath.Join(dir, "buckets.yaml"))
}
