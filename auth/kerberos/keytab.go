package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/nametype"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

const (
	maxKeytabSize = 1 << 20
	maxKeys       = 16 // bounds the decryptions that one unauthenticated token causes
)

// Keytab holds the AES keys of one account. It is immutable.
type Keytab struct {
	account principal
	keys    []key // the newest version first, then in the order of aesTypes
}

type key struct {
	types.EncryptionKey
	version uint32
}

// LoadKeytab reads the keys of the named account from a file. If name is empty, the file must
// have only one principal, or only one that is not an SPN. A name without a realm matches any
// realm.
func LoadKeytab(path, name string) (*Keytab, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	b, err := io.ReadAll(io.LimitReader(f, maxKeytabSize+1))
	if err != nil {
		return nil, err
	}
	k, err := parseKeytab(b, name)
	if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	return k, nil
}

func parseKeytab(b []byte, name string) (*Keytab, error) {
	var file keytab.Keytab
	if len(b) > maxKeytabSize || decode(file.Unmarshal, b) != nil || len(file.Entries) == 0 {
		return nil, errors.New("is not a keytab, or is empty; create one with ktpass or ktutil")
	}
	accounts := map[string]*Keytab{}
	for _, e := range file.Entries {
		p := principal{types.PrincipalName{NameType: nametype.KRB_NT_PRINCIPAL, NameString: e.Principal.Components}, e.Principal.Realm}
		id := strings.ToLower(p.String())
		if accounts[id] == nil {
			accounts[id] = &Keytab{account: p}
		}
		if isAES(e.Key.KeyType) {
			accounts[id].keys = append(accounts[id].keys, key{e.Key, e.KVNO})
		}
	}
	name = strings.ToLower(name)
	var all []string
	var matches []*Keytab
	for _, id := range slices.Sorted(maps.Keys(accounts)) {
		k := accounts[id]
		all = append(all, k.Principal())
		isDefault := len(accounts) == 1 || len(k.account.name.NameString) == 1
		if name == "" && isDefault || id == name || id == name+"@"+strings.ToLower(k.account.realm) {
			matches = append(matches, k)
		}
	}
	if len(matches) != 1 {
		return nil, fmt.Errorf("has keys for %s; specify one of these principals", strings.Join(all, ", "))
	}
	k := matches[0]
	if len(k.keys) == 0 {
		return nil, fmt.Errorf("has no AES key for %s; create it with ktpass /crypto AES256-SHA1", k.Principal())
	}
	slices.SortStableFunc(k.keys, func(a, b key) int {
		return cmp.Or(cmp.Compare(b.version, a.version), slices.Index(aesTypes, a.KeyType)-slices.Index(aesTypes, b.KeyType))
	})
	k.keys = k.keys[:min(len(k.keys), maxKeys)]
	return k, nil
}

// Principal returns the account's name, as name@REALM.
func (k *Keytab) Principal() string { return k.account.String() }

// Version returns the newest key version number (KVNO).
func (k *Keytab) Version() uint32 { return k.keys[0].version }

// Format prints only the principal, so that no verb reveals a key.
func (k *Keytab) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, k.Principal()) }

// decrypt returns the key that decrypts data. It tries every key, because tools often write a
// version number that differs from the KDC's.
func (k *Keytab) decrypt(data types.EncryptedData, usage uint32, unmarshal func([]byte) error) (types.EncryptionKey, error) {
	for _, key := range k.keys {
		if err := decrypt(data, key.EncryptionKey, usage, unmarshal); !errors.Is(err, errWrongKey) {
			return key.EncryptionKey, err
		}
	}
	return types.EncryptionKey{}, errWrongKey
}
