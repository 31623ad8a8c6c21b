package command

import (
	"crypto/rand"
	"encoding/base64"
	"os"
	"slices"
	"strings"
)

// setsRecoveryKey reports whether an existing proxy.yaml provides a key for session recovery. Other nodes may share that
// key, so buckets.yaml must not override it.
func setsRecoveryKey(proxy string) bool {
	return setsAnyKey(proxy, "recovery.key", "recovery.key_file", "gossip.secret_key", "gossip.secret_key_file")
}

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

// recoveryKeySetting precedes the path of the key's file in buckets.yaml.
const recoveryKeySetting = "# This key lets drivers recover an idle connection. All nodes of a fleet need the same one.\nrecovery:\n  key_file: "

// newKey returns the text of a file with a random gossip or recovery key.
func newKey() string {
	key := make([]byte, 32)
	rand.Read(key)
	return base64.StdEncoding.EncodeToString(key) + "\n"
}
