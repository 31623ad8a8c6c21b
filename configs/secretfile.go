package configs

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// fileSuffix marks a key that names a file with another key's value, such as redis.password_file
// for redis.password. Kubernetes and systemd provide secrets as files.
const fileSuffix = "_file"

// maxSecretFile is the maximum size of a secret file, in bytes.
const maxSecretFile = 64 << 10

var (
	errEmptyFile = errors.New("the file is empty")
	errManyLines = errors.New("the file has more than one line")
	errLongFile  = errors.New("the file is too large")
)

// ReadSecretFile reads a file that contains only a token or key, as Load does for admin.token_file.
func ReadSecretFile(path string) (Secret, error) {
	text, err := readValueFile(path, true)
	return Secret(text), err
}

// readValueFile returns the text of a file that holds one value. The newline that editors and tools put at the end is
// not part of it. If mayBeBinary is set, a file without a byte order mark may have any bytes but zero.
func readValueFile(path string, mayBeBinary bool) (string, error) {
	data, err := readAtMost(path, maxSecretFile+1)
	if err != nil {
		return "", err
	}
	if len(data) > maxSecretFile {
		return "", errLongFile
	}
	binary := mayBeBinary && bytes.IndexByte(data, 0) < 0 && bytes.Equal(decodeIfMarked(data), data)
	if !binary {
		data, err = decodeText(data)
	}
	text := strings.TrimRight(string(data), "\r\n")
	switch {
	case err != nil:
		return "", err
	case text == "":
		return "", errEmptyFile
	case strings.ContainsAny(text, "\r\n"):
		return "", errManyLines
	}
	return text, nil
}

// secretFiles reads the files that are named in place of secrets.
type secretFiles struct {
	given    origins
	rank     func(origin) int // the source with the higher rank wins
	problems *problems
}

// read fills in the secrets of the group or list v, whose key is path.
func (s secretFiles) read(v reflect.Value, path string) {
	switch {
	case v.Kind() == reflect.Slice && v.Type() != stringsType:
		for i := range v.Len() {
			s.read(v.Index(i), indexPath(path, i))
		}
	case v.Kind() == reflect.Struct:
		fields := fieldsOf(v)
		for _, f := range fields {
			if f.Type != secretType {
				s.read(f.value, joinPath(path, f.name))
				continue
			}
			for _, file := range fields {
				if file.name == f.name+fileSuffix && file.value.String() != "" {
					s.fill(f.value, joinPath(path, f.name), file.value)
				}
			}
			if strings.HasSuffix(f.name, "password") || strings.HasSuffix(f.name, "token") {
				s.warnOfLineBreak(f.value.String(), joinPath(path, f.name))
			}
		}
	}
}

// warnOfLineBreak reports the line ending that an environment variable keeps if it was made from a file,
// as a Kubernetes Secret often is. The secret is not trimmed, because the server or peer may expect the
// same line ending.
func (s secretFiles) warnOfLineBreak(secret, key string) {
	if strings.TrimRight(secret, "\r\n") == secret {
		return
	}
	p := s.given.problem(key, "ends with a line break, which counts as part of the secret; remove it unless that is intended")
	s.problems.warnings = append(s.problems.warnings, p.String())
}

// fill reads the secret for key from its file, unless a source of higher precedence sets the secret
// directly.
func (s secretFiles) fill(secret reflect.Value, key string, file reflect.Value) {
	from, _ := s.given.find(key + fileSuffix)
	p := problemAt(from, key+fileSuffix, "")
	if secret.String() != "" {
		own, _ := s.given.find(key)
		if byFile, byText := s.rank(from), s.rank(own); byText > byFile {
			file.SetString("")
			return
		} else if byText == byFile {
			_, name := splitKey(key)
			p.Want = fmt.Sprintf("cannot be used together with %s; remove one of them", name)
			s.problems.add(p)
			return
		}
	}
	text, err := readValueFile(file.String(), mayBeBinary(key))
	if err != nil {
		p.Value = file.String()
		p.Want = describeFileError("must be a file that contains only the secret", err)
		p.Err = err
		s.problems.add(p)
		text = mask // a placeholder, so that the key is not also reported as missing
	} else if strings.HasSuffix(text, " ") { // "echo secret > file" in cmd.exe writes a trailing space
		p.Value, p.Want = file.String(), "ends with a space, which counts as part of the secret; remove it unless that is intended"
		s.problems.warnings = append(s.problems.warnings, p.String())
	}
	secret.SetString(text)
}

// mayBeBinary reports whether a key is a secret that is used as bytes, such as a Redis password or a token. The
// other secrets are text, which TDS and PKCS #12 convert to UTF-16.
func mayBeBinary(key string) bool {
	return strings.HasPrefix(key, "redis.") && strings.HasSuffix(key, "password") ||
		strings.HasPrefix(key, "admin.") && strings.HasSuffix(key, "token")
}
