package configs

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// environment is the process's variables, above those of Sources.EnvFile.
type environment struct {
	path     string
	fromFile map[string]string
}

// readEnvironment reads an environment file. A file that does not exist is empty.
func readEnvironment(path string) (environment, error) {
	if path == "" {
		return environment{}, nil
	}
	data, err := readConfigFile(path)
	if err == nil {
		err = checkTextSize(data)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return environment{}, nil
	} else if err != nil {
		return environment{}, err
	}
	return environment{path, parseEnvFile(string(data))}, nil
}

// get returns a variable's value, and its source for messages. An empty value counts as not set.
func (e environment) get(name string) (value, source string) {
	if value = os.Getenv(name); value != "" {
		return value, name
	}
	if value = e.fromFile[name]; value != "" {
		return value, name + " in " + e.path
	}
	return "", ""
}

// names returns the names of all variables, sorted.
func (e environment) names() []string {
	names := slices.Collect(maps.Keys(e.fromFile))
	for _, pair := range os.Environ() {
		name, _, _ := strings.Cut(pair, "=")
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

var variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// parseEnvFile reads the format of systemd's EnvironmentFile. Like systemd, it expands nothing, and
// skips what is not an assignment, including "export NAME=value".
func parseEnvFile(text string) map[string]string {
	all := map[string]string{}
	for text != "" {
		text = strings.TrimLeft(text, " \t\r\n")
		line, rest, _ := strings.Cut(text, "\n")
		name, _, assigns := strings.Cut(line, "=")
		if !assigns || line[0] == '#' || line[0] == ';' {
			text = rest
			continue
		}
		var value string
		value, text = cutEnvValue(text[len(name)+1:])
		if name = strings.TrimSpace(name); variableName.MatchString(name) {
			all[name] = value
		}
	}
	return all
}

// cutEnvValue reads a value: any quoted parts, and then unquoted text up to the end of the line, in
// which quotes and # are ordinary characters.
func cutEnvValue(s string) (value, rest string) {
	var b []byte
	for s = strings.TrimLeft(s, " \t"); s != "" && (s[0] == '"' || s[0] == '\''); s = strings.TrimLeft(s, " \t") {
		quote := s[0]
		for s = s[1:]; s != "" && s[0] != quote; s = s[1:] {
			if quote == '"' && s[0] == '\\' && len(s) > 1 && strings.IndexByte("\"\\`$\n", s[1]) >= 0 {
				if s = s[1:]; s[0] == '\n' {
					continue
				}
			}
			b = append(b, s[0])
		}
		s = s[min(len(s), 1):]
	}
	end := len(b) // without trailing spaces
	for ; s != "" && s[0] != '\n' && s[0] != '\r'; s = s[1:] {
		escaped := s[0] == '\\' && len(s) > 1
		if escaped {
			if s = s[1:]; s[0] == '\n' || s[0] == '\r' {
				continue
			}
		}
		if b = append(b, s[0]); escaped || s[0] != ' ' && s[0] != '\t' {
			end = len(b)
		}
	}
	return string(b[:end]), s
}
