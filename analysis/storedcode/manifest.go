package storedcode

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	byteorder "encoding/binary"
	"fmt"
	"hash/maphash"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// A manifest lists every definition that a lookup or a search can find in a database, with a hash of its
// text. It has no IDs, dates or constraint names, so it is equal for databases with equal code. It is
// immutable.
type manifest struct {
	digest  string          // hash of the manifest, equal to the one that digestQuery computes
	objects []manifestEntry // ordered by name
	// nameMatchingHash covers what else decides whether two names match, apart from ASCII case: the
	// collation, and the non-ASCII names, which the collation may treat as equal to other names.
	nameMatchingHash uint64
	// unhashed means that some definition was too long for the server to hash, so that an equal digest
	// does not imply equal findings.
	unhashed bool
}

// manifestEntry is one definition in a manifest. name and schema are the nameHash values by
// which a lookup finds it.
type manifestEntry struct {
	name, schema    uint64
	content         uint64 // hash of the definition, from contentHash
	called, written bool   // whether a procedure lookup (called) or a table lookup (written) finds it
}

// maxManifestEntries is the maximum number of definitions in a manifest. It keeps a typical response within
// MaxResponse.
const maxManifestEntries = 20_000

var (
	hashSeed   = maphash.MakeSeed()
	digestSalt = rand.Text() // random, so that a tenant cannot forge another tenant's digest
)

func hashOf[T comparable](v T) uint64 { return maphash.Comparable(hashSeed, v) }

func nameHash(name string) uint64 { return hashOf(strings.ToLower(strings.TrimRight(name, " "))) }

func contentHash(kind, schema, textHash string) uint64 {
	return hashOf([3]string{kind, schema, textHash})
}

// contentOf hashes the definitions that a lookup has found, regardless of their order.
func contentOf(found []definition) (sum uint64) {
	for _, d := range found {
		textHash := ""
		if d.hasText {
			textHash = fmt.Sprintf("%X", sha256.Sum256(utf16Of(d.text)))
		}
		sum += contentHash(d.kind, d.schema, textHash)
	}
	return sum
}

// content returns the hash (see contentOf) of all definitions that a lookup finds if case is ignored.
func (m *manifest) content(l lookup) (sum uint64) {
	objects := m.objects
	if !l.matchesAnyTable() {
		name := nameHash(l.name)
		from, _ := slices.BinarySearchFunc(objects, name, func(o manifestEntry, name uint64) int { return cmp.Compare(o.name, name) })
		objects = objects[from:]
		if end := slices.IndexFunc(objects, func(o manifestEntry) bool { return o.name != name }); end >= 0 {
			objects = objects[:end]
		}
	}
	schema, dbo := nameHash(l.schema), nameHash("dbo")
	for _, o := range objects {
		inScope := l.scope == inAnySchema || o.schema == schema || l.scope == inDefault && o.schema == dbo
		runs := l.indirect() && o.written || !l.indirect() && o.called
		if inScope && runs {
			sum += o.content
		}
	}
	return sum
}

// hashesLongText is a SQL condition that is false before SQL Server 2016, where HASHBYTES fails
// beyond 8,000 bytes. Azure's editions report version 12.
const hashesLongText = "CAST(SERVERPROPERTY(N'ProductMajorVersion') AS int) >= 13 OR CAST(SERVERPROPERTY(N'EngineEdition') AS int) >= 5"

// tooLongToHash replaces the hash of a text that HASHBYTES refuses.
const tooLongToHash = "?"

// manifestSelects returns SELECTs for one rowCollation row, and one rowListed row for each definition
// that a definitionsQuery or a search can read. The fields of a rowListed row are separated by
// NCHAR(1): the type, the schema and name by which a lookup finds it, the definition's schema, and the
// SHA-256 hash of the text, if the login sees that.
func manifestSelects(database string) string {
	sys := sqlquote.Name(database) + ".sys."
	row := func(kind, schema, name, ownSchema, text string) string {
		hash := "CONVERT(nvarchar(64), HASHBYTES('SHA2_256', CASE WHEN DATALENGTH(" + text + ") <= 8000 OR " + hashesLongText + " THEN " + text + " END), 2)"
		hash = "ISNULL(" + hash + ", CASE WHEN " + text + " IS NOT NULL THEN " + sqlquote.Unicode(tooLongToHash) + " END)"
		return unionAll + "SELECT CONCAT(N'o', " + strings.Join([]string{kind, schema, name, ownSchema, hash}, collateBinary+", NCHAR(1), ") + ") FROM " + sys
	}
	inSchema := " JOIN " + sys + "schemas c ON c.schema_id = o.schema_id"
	// A catalog need not have its database's collation, so the first row also tests whether case matters.
	return "SELECT CONCAT(N'k', CAST(DATABASEPROPERTYEX(" + sqlquote.Unicode(database) + ", N'Collation') AS nvarchar(128))" + collateBinary + ", COUNT(1)) AS line" +
		" FROM " + sys + "schemas WHERE name = N'DBO'" +
		row("o.type", "c.name", "ISNULL(p.name, o.name)", "c.name", "m.definition") + "objects o" + inSchema +
		" LEFT JOIN " + sys + "objects p ON p.object_id = o.parent_object_id LEFT JOIN " + sys + "sql_modules m ON m.object_id = o.object_id" +
		" WHERE m.object_id IS NOT NULL OR o.type IN ('P', 'PC', 'X', 'RF', 'FN', 'FS', 'FT', 'TR', 'TA', 'V')" +
		row("N''", "N''", "N''", "N''", "m.definition") + "sql_modules m" + // DDL triggers belong to no schema
		" WHERE NOT EXISTS (SELECT 1 FROM " + sys + "objects o WHERE o.object_id = m.object_id)" +
		row("N'SN'", "c.name", "o.name", "c.name", "o.base_object_name") + "synonyms o" + inSchema +
		row("N'D'", "c.name", "(CASE WHEN "+notTableType+" THEN o.name END)", "c.name", "k.definition") + "default_constraints k" +
		" LEFT JOIN " + sys + "objects o ON o.object_id = k.parent_object_id LEFT" + inSchema +
		row("N'C'", "c.name", "(CASE WHEN "+notTableType+" THEN o.name END)", "c.name", "k.definition") + "objects o" + inSchema +
		" JOIN " + tableRules(sys) + " ON k.table_id = o.object_id" +
		row("N'U'", "c.name", "o.name", "c.name", "k.definition") + "objects o" + inSchema +
		" JOIN " + sys + "computed_columns k ON k.object_id = o.object_id WHERE " + notTableType +
		row("N'FK'", "d.name", "p.name", "c.name", "o.name") + "foreign_keys f JOIN " + sys + "objects o ON o.object_id = f.parent_object_id" + inSchema +
		" JOIN " + sys + "objects p ON p.object_id = f.referenced_object_id JOIN " + sys + "schemas d ON d.schema_id = p.schema_id WHERE " + cascadeCondition
}

// digestQuery asks for a rowDigest row: the number of a manifest's rows, and the sum of their hashes.
// Without a random salt, a tenant could write code with the same digest as another tenant's code. The
// query also asks whether the login sees all definitions (visibilitySelects).
func digestQuery(database, salt string, denials bool) Query {
	q := Query{Kind: roundtrip.CatalogDigest}
	hash := "CAST(SUBSTRING(HASHBYTES('SHA2_256', CONCAT(" + q.param(salt) + ", line)), 1, 8) AS bigint)"
	q.Text = "SELECT CONCAT(N'z', COUNT(1), N' ', SUM(CAST(" + hash + " AS decimal(38, 0))))" + collateBinary +
		" FROM (" + manifestSelects(database) + ") manifest" + visibilitySelects(database, denials)
	return q
}

// definitionCount returns how many definitions a digest covers, or -1 if it is not a digest.
func definitionCount(digest string) int {
	count, _, _ := strings.Cut(digest, " ")
	n, _ := strconv.Atoi(count)
	return n - 1 // one row has the collation
}

// worthListing reports whether a digest shows that its database has code, but not too
// much for a manifest.
func worthListing(digest string) bool {
	n := definitionCount(digest)
	return n > 0 && n < maxManifestEntries
}

// readManifest fetches a manifest. It recomputes the digest from the rows, because the
// code may have changed since the server computed it.
func readManifest(ask queryFunc, database, salt string) (*manifest, error) {
	rows, collation, err := askForRow(ask, Query{Kind: roundtrip.CatalogDigest, Text: manifestSelects(database)}, rowCollation)
	if err != nil {
		return nil, err
	}
	m, sum := &manifest{nameMatchingHash: hashOf(collation), objects: make([]manifestEntry, 0, len(rows))}, new(big.Int)
	for _, row := range rows {
		hash := sha256.Sum256(utf16Of(salt + row))
		sum.Add(sum, big.NewInt(int64(byteorder.BigEndian.Uint64(hash[:]))))
		rest, isListed := strings.CutPrefix(row, string(rowListed))
		if f := strings.Split(rest, "\x01"); isListed && len(f) == 5 {
			m.add(strings.TrimSpace(f[0]), f[1], f[2], f[3], f[4])
		}
	}
	if len(m.objects) != len(rows)-1 {
		return nil, errIncomplete
	}
	slices.SortFunc(m.objects, func(a, b manifestEntry) int { return cmp.Compare(a.name, b.name) })
	m.digest = fmt.Sprintf("%d %d", len(rows), sum)
	return m, nil
}

func (m *manifest) add(kind, schema, name, ownSchema, textHash string) {
	called := slices.Contains([]string{"P", "PC", "X", "RF", "SN", "FN", "FS"}, kind)
	written := slices.Contains([]string{"TR", "TA", "V", "SN", "FK", "D", ruleKind}, kind)
	m.unhashed = m.unhashed || textHash == tooLongToHash
	m.objects = append(m.objects, manifestEntry{nameHash(name), nameHash(schema), contentHash(kind, ownSchema, textHash), called, written})
	if !printableASCII(schema + name) {
		m.nameMatchingHash += hashOf([3]string{kind, schema, name})
	}
}

func printableASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r >= unicode.MaxASCII })
}
