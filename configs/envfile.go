package configs

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// environment is the process's variables, which override those in Sources.EnvFile.
type environment struct {
	path     string
	fromFile map[string]string
	warnings []string // warnings about lines of the file
}

// envDialect is the set of rules by which the service reads its environment file.
type envDialect int

const (
	systemdEnv envDialect = iota // UTF-8 only, and a backslash escapes
	windowsEnv                   // also UTF-16; a backslash is an ordinary character, and names ignore case
)

func nativeEnvDialect() envDialect {
	if runtime.GOOS == "windows" {
		return windowsEnv
	}
	return systemdEnv
}

var (
	errEnvEncoding  = errors.New("the variables cannot be read")
	errSystemdUTF16 = errors.New("systemd cannot read a file that has UTF-16 text or zero bytes: save it as UTF-8 without a byte order mark")
)

func (d envDialect) decode(data []byte) ([]byte, error) {
	if d == windowsEnv {
		return decodeText(data)
	}
	if bytes.IndexByte(data, 0) >= 0 {
		return nil, errSystemdUTF16
	}
	_, err := decodeText(data)
	return data, err // systemd does not remove a byte order mark
}

// readEnvironment reads an environment file. A file that does not exist is empty.
func readEnvironment(path string, d envDialect) (environment, error) {
	if path == "" {
		return environment{}, nil
	}
	data, err := readConfigFile(path)
	if len(data) > maxFileSize {
		err = errFileSize
	} else if bytes.Count(data, []byte{'\n'}) > maxValues || bytes.Count(data, []byte{'\r'}) > maxValues {
		err = errValues
	}
	if errors.Is(err, fs.ErrNotExist) {
		return environment{}, nil
	} else if err != nil {
		return environment{}, err
	}
	if data, err = d.decode(data); err != nil {
		return environment{}, fmt.Errorf("%s: %w: %w", path, errEnvEncoding, err)
	}
	variables, warnings := parseEnvFile(string(data), d)
	for i, w := range warnings {
		warnings[i] = path + ": " + w
	}
	return environment{path, variables, warnings}, nil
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

// parseEnvFile reads the format of systemd's EnvironmentFile. Like systemd, it expands nothing, and skips any
// line that is not an assignment, including "export NAME=value". The warnings never show a value.
func parseEnvFile(text string, d envDialect) (all map[string]string, warnings []string) {
	all = map[string]string{}
	for number := 1; text != ""; {
		line, rest := text, ""
		if end := strings.IndexAny(text, "\r\n"); end >= 0 {
			line, rest = text[:end], text[end+1:]
		}
		start := strings.TrimLeft(line, " \t")
		if start != "" && start[0] != '#' && start[0] != ';' {
			var value string
			name, _, assigns := strings.Cut(line, "=")
			if assigns {
				value, rest = cutEnvValue(text[len(name)+1:], d)
			}
			if name = strings.TrimSpace(name); d == windowsEnv {
				name = strings.ToUpper(name)
			}
			if assigns = assigns && variableName.MatchString(name); assigns {
				all[name] = value
			}
			if w := envLineWarning(line, name, value, assigns); w != "" {
				warnings = append(warnings, fmt.Sprintf("line %d %s", number, w))
			}
		}
		number += strings.Count(text[:len(text)-len(rest)], "\n")
		text = rest
	}
	return all, warnings
}

// inlineComment matches an assignment with a space and # outside quotation marks.
var inlineComment = regexp.MustCompile(`^[^=]*=\s*("(\\.|[^"\\])*"|'[^']*'|[^"'\s].*)?\s+#`)

// envLineWarning returns why a line may not set the variable that its author meant, or "".
func envLineWarning(line, name, value string, assigns bool) string {
	switch {
	case strings.Contains(value, "\nSLUICE_"):
		return "has a value that includes the variables below it; close its quotation mark"
	case !strings.Contains(name, "SLUICE_"), strings.HasPrefix(name, byteOrderMark+"#"):
		return ""
	case strings.HasPrefix(name, byteOrderMark):
		return "is ignored, because it begins with a byte order mark; save the file as UTF-8 without one"
	case !assigns:
		return "is ignored; write it as NAME=value, without export, set or $env:"
	case inlineComment.MatchString(line):
		return "seems to end in a comment, which becomes part of the value; move it to its own line, or put the value in quotation marks"
	}
	if wrong := describePastedText(value); wrong != "" {
		return "has a value that " + wrong
	}
	return ""
}

// cutEnvValue reads a value: any quoted parts, and then unquoted text up to the end of the line, in
// which quotes and # are ordinary characters.
func cutEnvValue(s string, d envDialect) (value, rest string) {
	escapes := d == systemdEnv
	var b []byte
	for s = strings.TrimLeft(s, " \t"); s != "" && (s[0] == '"' || s[0] == '\''); s = strings.TrimLeft(s, " \t") {
		quote := s[0]
		for s = s[1:]; s != "" && s[0] != quote; s = s[1:] {
			if escapes && quote == '"' && s[0] == '\\' && len(s) > 1 && strings.IndexByte("\"\\`$\n", s[1]) >= 0 {
				if s = s[1:]; s[0] == '\n' {
					continue
				}
			}
			b = append(b, s[0])
		}
		s = s[min(len(s), 1):]
	}
	end := len(b) // length of the value without trailing spaces
	for ; s != "" && s[0] != '\n' && s[0] != '\r'; s = s[1:] {
		escaped := escapes && s[0] == '\\' && len(s) > 1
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
