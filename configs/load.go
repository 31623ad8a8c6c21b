package configs

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/spf13/viper"
)

// Sources are where the configuration comes from, in rising priority: the
// defaults, Files in their order, the environment, Flags.
type Sources struct {
	Files []string       // YAML files; later files override earlier keys, and replace whole lists
	Flags *pflag.FlagSet // flags from RegisterFlags, already parsed; may be nil
	// Lenient accepts values that look like copy-and-paste errors with a warning, so that a node that
	// runs with such a value can restart.
	Lenient bool
	// EnvFile names a file of variables in the format of systemd's EnvironmentFile, which the
	// process's own variables override. The file need not exist, and causes only a warning if it
	// cannot be opened. On Windows it may be UTF-16, and a backslash in it is an ordinary character.
	EnvFile string
}

// Load reads, merges and validates the configuration. An error is an [*Error]
// with every problem found; the Config is nil then.
func Load(src Sources) (*Config, error) {
	ps := problems{lenient: src.Lenient}
	env, err := readEnvironment(src.EnvFile, nativeEnvDialect())
	ps.warnings = env.warnings
	if errors.Is(err, errEnvEncoding) { // the file may set a token, without which the node must not run
		ps.add(Problem{Want: err.Error(), Err: err})
		ps.fileUnreadable = true
	} else if err != nil {
		ps.warnings = append(ps.warnings, "the service's environment variables were not read: "+err.Error())
	}
	c, err := loadWith(readFiles(src.Files, &ps), env, src.Flags, &ps)
	if err != nil && src.Lenient && !errors.Is(err, errTooLarge) {
		src.Lenient = false
		return Load(src) // retry strictly: a value that only caused a warning may be the cause
	}
	return c, err
}

func readFiles(paths []string, ps *problems) (files []file) {
	for _, path := range paths {
		data, err := readConfigFile(path)
		if err != nil {
			ps.add(Problem{Source: path, Want: "must be a readable file: " + err.Error(), Err: err})
			ps.fileUnreadable = true
			continue
		}
		files = append(files, file{name: path, data: data})
	}
	return files
}

type file struct {
	name string // file name for error messages
	data []byte
}

// loadWith merges the sources, reads the files that they name, and validates the result.
func loadWith(files []file, env environment, flags *pflag.FlagSet, ps *problems) (*Config, error) {
	c, warnings := merge(files, env, flags, ps)
	given := c.origins
	secretFiles{given: given, rank: rankOf(files), problems: ps}.read(reflect.ValueOf(c).Elem(), "")
	c.resolve()
	c.validate(ps)
	c.checkFiles(ps)
	if len(ps.list) > 0 { // the caller cannot read the directory now, and the operator should learn of every file at once
		err := c.Directory.CheckEncoding()
		if err != nil {
			ps.add(Problem{Source: c.Directory.File, Want: err.Error(), Err: err})
		}
	}
	c.origins = given.withoutTexts()
	if err := ps.err(); err != nil {
		return nil, err
	}
	c.Warnings = slices.Concat(Abridge(ps.warnings), warnings, c.findWarnings())
	return c, nil
}

// merge combines the sources with viper: groups merge key by key, and other values are replaced
// whole. It adds what viper lacks: the source of each value (origins) and the variables for list
// entries (listEnv).
func merge(files []file, env environment, flags *pflag.FlagSet, ps *problems) (c *Config, warnings []string) {
	v, keys := viper.New(), schema()
	given := origins{}
	for _, f := range files {
		doc, err := parseDocument(f.name, f.data, ps)
		if err != nil {
			ps.add(Problem{Source: f.name, Want: describeFileError("must be YAML", err), Err: err})
			ps.fileUnreadable = true
			continue
		}
		nest(doc.root, "", keys)
		renameOld(doc, ps)
		// Also decode each file separately, to report errors that a later layer overrides.
		decode(doc.root, staticDefaults(), doc.origins, ps)
		dropUnset(doc.root, "", doc.origins)
		for _, k := range keys {
			if list := k.Path; k.typ.Kind() == reflect.Slice && k.isGroup() && given.has(list) && doc.origins.has(list) {
				warnings = append(warnings, fmt.Sprintf("%s: the list %s of %s is replaced as a whole", f.name, list, given[list].source))
			}
		}
		given.overlay(doc.origins)
		if err := v.MergeConfigMap(doc.root); err != nil {
			ps.add(Problem{Source: f.name, Want: "must be mergeable: " + err.Error(), Err: err})
		}
	}
	names, fromEnv, err := bindEnv(v, env, ps)
	if err != nil {
		ps.add(Problem{Want: err.Error(), Err: err})
	}
	given.overlay(fromEnv)
	fromFlags, err := bindFlags(v, flags)
	if err != nil {
		ps.add(Problem{Want: err.Error(), Err: err})
	}
	given.overlay(fromFlags)

	merged := v.AllSettings()
	listEnv(merged, env, names, given, ps)
	c = staticDefaults()
	decode(merged, c, given, ps)
	c.origins = given
	return c, append(warnings, unknownEnv(env, names)...)
}

// rankOf returns the precedence of sources, for keys that exclude each other. Flags override the
// environment, which overrides files, and later files override earlier ones.
func rankOf(files []file) func(origin) int {
	return func(o origin) int {
		for i, f := range files {
			if o.source == f.name {
				return i
			}
		}
		if strings.HasPrefix(o.source, "--") {
			return len(files) + 1
		}
		return len(files)
	}
}

// bindFlags makes v read the flags that were given, and returns their origins. It binds only the
// flags of configuration keys. If it bound the whole flag set, viper would mistake the file name in
// --buckets for the value of the key "buckets".
func bindFlags(v *viper.Viper, flags *pflag.FlagSet) (origins, error) {
	given := origins{}
	if flags == nil {
		return given, nil
	}
	for _, k := range Keys() {
		f := flags.Lookup(k.Path)
		if f == nil || !f.Changed {
			continue
		}
		if err := v.BindPFlag(k.Path, f); err != nil {
			return nil, fmt.Errorf("binding --%s: %w", k.Path, err)
		}
		given[k.Path] = origin{source: "--" + k.Path, text: f.Value.String()}
	}
	return given, nil
}
