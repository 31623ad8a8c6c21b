package command

import (
	"crypto/rand"
	"encoding/base64"
	"os"
	"slices"
	"strings"
)

// recoveryKeySources are the settings from which a node gets its key for session recovery.
var recoveryKeySources = []string{"recovery.key", "recovery.key_file", "gossip.secret_key", "gossip.secret_key_file"}

// setsRecoveryKey reports whether an existing proxy.yaml provides a key for session recovery. Other nodes may share that
// key, so buckets.yaml must not override it.
func setsRecoveryKey(proxy string) bool { return setsAnyKey(proxy, recoveryKeySources...) }

// setsAnyKey reports whether an existing proxy.yaml gives one of the keys a value.
func setsAnyKey(proxy string, keys ...string) bool {
	text, _ := os.ReadFile(proxy) // an unreadable or invalid file is reported when the configuration is loaded
	for key, value := range valuesByKey(text) {
		if slices.Contains(keys, strings.ToLower(key)) && value != nil && value != "" {
			return true
		}
	}
	return false
}

// recoveryKeySetting returns the lines of buckets.yaml that refer to the key's file.
func recoveryKeySetting(path string) (string, error) {
	value, err := yamlValue(path)
	return "# This key lets drivers recover an idle connection. All nodes of a fleet need the same one.\n" +
		"recovery:\n  key_file: " + value + "\n\n", err
}

// newKey returns the text of a file with a random gossip or recovery key.
func newKey() string {
	key := make([]byte, 32)
	rand.Read(key)
	return base64.StdEncoding.EncodeToString(key) + "\n"
}
