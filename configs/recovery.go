package configs

import "encoding/base64"

// Recovery configures session recovery, which lets clients resume on another node.
type Recovery struct {
	Enabled      bool   `mapstructure:"enabled" usage:"offer session recovery to clients that request it"`
	Key          Secret `mapstructure:"key"` // base64-encoded
	KeyFile      string `mapstructure:"key_file" usage:"file that contains recovery.key"`
	OtherKey     Secret `mapstructure:"other_key"` // base64-encoded
	OtherKeyFile string `mapstructure:"other_key_file" usage:"file that contains recovery.other_key"`
}

// minRecoveryKey is the minimum key length, in bytes.
const minRecoveryKey = 16

// RecoveryKeys returns the keys that protect session recovery data, current key first. It returns
// none if recovery is not offered.
func (c *Config) RecoveryKeys() (keys [][]byte) {
	r := c.Recovery
	if !r.Enabled || r.Key == "" && c.Gossip.SecretKey == "" {
		return nil
	}
	secrets := []Secret{r.Key, r.OtherKey, c.Gossip.SecretKey}
	if r.Key == "" {
		secrets = []Secret{c.Gossip.SecretKey, r.OtherKey}
	}
	for _, s := range secrets {
		if raw, err := base64.StdEncoding.DecodeString(s.Reveal()); err == nil && len(raw) > 0 {
			keys = append(keys, raw)
		}
	}
	return keys
}

func (v *checker) recovery() {
	r := v.c.Recovery
	for key, secret := range map[string]Secret{"recovery.key": r.Key, "recovery.other_key": r.OtherKey} {
		raw, err := base64.StdEncoding.DecodeString(secret.Reveal())
		v.require(secret == "" || err == nil && len(raw) >= minRecoveryKey, key, secret, "must be 16 bytes or more in base64; generate a key with openssl rand -base64 32")
	}
	v.require(r.OtherKey == "" || r.Key != "" || v.c.Gossip.SecretKey != "", "recovery.key", r.Key, "is required when recovery.other_key is set")
}
