package directory

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/unicode"

	"sluice.internal/sluice.git/configs"
)

var testBuckets = []string{"b1", "b2", "b12"}

func parse(text string) (*Mapping, error) {
	return parseCSV(iotest.OneByteReader(strings.NewReader(text)), configs.DirectoryByDatabase, testBuckets, nil)
}

func contents(m *Mapping) map[string]string {
	all := map[string]string{}
	for name := range m.keys {
		all[name], _ = m.Lookup(name)
	}
	return all
}

func utf16(order unicode.Endianness, bom unicode.BOMPolicy, text string) string {
	encoded, _ := unicode.UTF16(order, bom).NewEncoder().String(text)
	return encoded
}

const plain = "database,bucket\r\napp1,b1\r\nMüller,b2\r\n"

var dialects = map[string]string{
	"plain":                  plain,
	"no header":              "app1,b1\nMüller,b2\n",
	"no final line break":    "app1,b1\nMüller,b2",
	"decomposed":             "app1,b1\nMu\u0308ller,b2\n",
	"CR":                     "app1,b1\rMüller,b2\r",
	"Excel UTF-8":            "\ufeff" + plain,
	"Excel semicolons":       "Database;Bucket\r\napp1;b1\r\nMüller;b2\r\n",
	"Excel Unicode text":     utf16(unicode.LittleEndian, unicode.UseBOM, strings.ReplaceAll(plain, ",", "\t")),
	"UTF-16 BE":              utf16(unicode.BigEndian, unicode.UseBOM, plain),
	"Excel padding":          "Tenants, March,,\n,,,\ndatabase,bucket,,\napp1,b1,,\n,,,\nMüller,b2,,\n",
	"sep=":                   "sep=:\napp1:b1\nMüller:b2\n",
	"Export-Csv":             "#TYPE System.Data.DataRow\r\n\"Bucket\",\"Name\",\"Note\"\r\n\"b1\",\"app1\",\"a, \"\"b\"\"\r\nc\"\r\n\"b2\",\"Müller\",\r\n",
	"#TYPE without header":   "#TYPE x\napp1;b1\nMüller;b2\n",
	"SSMS":                   "\ufeffapp1      ,b1 \r\nNULL,b12\r\nMüller    ,b2 \r\n",
	"sqlcmd":                 "db_name|bucket_id\n-------|---------\napp1|b1\nMüller|b2\n\n(2 rows affected)\n",
	"sqlcmd default":         "Changed database context to 'c'.\ndatabase   bucket\n---------- ------\napp1       b1    \nMüller     b2    \n\n(2 rows affected)\n",
	"sqlcmd -W":              "database bucket\n-------- ------\napp1 b1\nMüller b2\n\n(2 row(s) affected)\n",
	"sqlcmd -h-1":            "Changed database context to 'c'.\napp1       b1    \nMüller     b2    \n\n(2 ligne(s) affectée(s))\n",
	"sqlcmd -h-1 -s;":        "Der Datenbankkontext wurde in \"c\" geändert.\napp1;b1\nMüller;b2\n\n(2 Zeilen betroffen)\n",
	"SSMS report":            "id  note   database bucket\n--- ------ -------- ------\n  1 a, b   app1     b1\n  2        Müller   b2\n\n(2 Zeilen betroffen)\n\n\nAbschlusszeit: 2026-03-01T10:00:00.1234567+01:00\n",
	"SSMS without titles":    "\n------- ---\napp1    b1\nMüller  b2\n",
	"typed":                  "# tenants\napp1, B1\n\n# moved, see ticket\nMÜLLER, b2\u00a0\n",
	"concatenated":           "\ufeffname,bucket\napp1,b1\n\ufeffname,bucket\nMüller,b2\nAPP1,b1\n",
	"key column among other": "name,server,database,bucket\nA,sql1,app1,b1\nB,sql2,Müller,b2\n",
}

func TestDialects(t *testing.T) {
	want := map[string]string{"app1": "b1", configs.FoldName("müller"): "b2"}
	for name, text := range dialects {
		m, err := parse(text)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := contents(m); !maps.Equal(got, want) {
			t.Errorf("%s: %q", name, got)
		} else if len(m.Warnings) > 0 {
			t.Errorf("%s: warnings %q", name, m.Warnings)
		}
	}
}

func TestOtherEncodingsAreRefused(t *testing.T) {
	for text, line := range map[string]string{
		"Database;Bucket\r\napp1;b1\r\nM\xfcller;b2\r\n":   "line 3 ",
		"\ufeffapp1,b1\r\nM\xfcller,b2\r\n":                "line 2 ",
		"app1,b1\r\xb3\xf3d\x9f,b2\r":                      "line 2 ",
		tenants(5000, "b1") + "caf\xe9,b2\n":               "line 5001 ",
		utf16(unicode.BigEndian, unicode.IgnoreBOM, plain): "line 1 ",
	} {
		_, err := parse(text)
		if !errors.Is(err, configs.ErrEncoding) || !strings.HasPrefix(err.Error(), line) {
			t.Errorf("%.40q: got %v, want an error about the encoding of %s", text, err, line)
		}
	}
}

func TestUnusualNames(t *testing.T) {
	m, err := parse("bucket,b1\n\"a,b\",b2\n#7,b1\n007,b2\nnew,NULL\nnewer,\n")
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"bucket": "b1", "a,b": "b2", "#7": "b1", "007": "b2", "new": "", "newer": ""}
	if got := contents(m); !maps.Equal(got, want) || len(m.Warnings) != 1 {
		t.Errorf("%q, warnings %q", got, m.Warnings)
	}
}

func TestNamesWithSpacesInAlignedText(t *testing.T) {
	want := map[string]string{"abcdefgh ij": "b1", "a b2": "b12", "new": ""}
	for _, text := range []string{
		"database     bucket\n------------ ------\nabcdefgh ij  b1\na b2         b12\nnew          NULL\n",
		"database bucket\n-------- ------\nabcdefgh ij b1\na b2 b12\nnew \n",
		"bucket database\n------ --------\nb1 abcdefgh ij\nb12 a b2\nNULL new\n",
	} {
		if m, err := parse(text); err != nil || !maps.Equal(contents(m), want) {
			t.Errorf("%q: %+v, %v", text, m, err)
		}
	}
}

// These files must still load: they were read correctly before ambiguous
// columns became an error.
func TestOtherColumnsThatAreNotAmbiguous(t *testing.T) {
	for text, warnings := range map[string]int{
		"Name,DatabaseServer,db_size,Bucket\na,s1,1,b1\nb,s2,2,b2\n": 0,
		"Database,CatalogName,Bucket\na,x,b1\nb,y,b2\n":              0,
		"TenantName,CatalogName,Bucket\na,A,b1\nb,NULL,b2\n":         1,
		"Name,ProductCatalog,Bucket\na,standard,b1\nb,standard,b2\n": 1,
	} {
		if m, err := parse(text); err != nil || !maps.Equal(contents(m), map[string]string{"a": "b1", "b": "b2"}) || len(m.Warnings) != warnings {
			t.Errorf("%q: %+v, %v", text, m, err)
		}
	}
}

func TestSuspectNames(t *testing.T) {
	for name, want := range map[string]string{
		"m?ller": "UTF-8", "trial_*": "routes", "[acme]": "brackets", "'acme'": "quotes", "1.23E+15": "Excel", "MÃ¼ller": "encoding",
		"o'brien": "", "São João": "", "a[1]": "", "1e5": "",
	} {
		m, err := parse(name + ",b1\n")
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(m.Warnings, ";"); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestRejectedFiles(t *testing.T) {
	for text, want := range map[string]string{
		"":                             "no entries",
		"\ufeffdatabase,bucket\r\n":    "no entries",
		"a,NULL\n":                     "no entries",
		"a,b1\nb,b2\nA ,b2\n":          `line 3: "A" is mapped to bucket "b2", but line 1 maps it to "b1"`,
		"sep=;\nname;bucket\n\na;b9\n": `line 4: unknown bucket "b9" for "a"`,
		"a,b9\nb,b1\n":                 `line 1: unknown bucket "b9"`,
		"Kunde;Ziel\na;b1\n":           "if this line is a header, name the second column bucket",
		"user,bucket\na,b1\n":          "line 1: the column \"user\" does not fit directory.key database",
		"x,y,bucket\na,b,b1\n":         "line 1: exactly one column must be named database",
		"a,b1,x\n":                     "line 1: 3 columns",
		"name,bucket\na,b2,b1\n":       "line 2: 3 columns, but the header has 2",
		"a,b1\n,b2\n":                  "line 2: the name is empty",
		"a,b1\n\"b\nc\",b2\n":          "line 2: the name \"b\\nc\" contains a control character",
		"a,b1\nb":                      "line 2: a name and a bucket are expected",
		"a,b1\nb,":                     "line 2: the file may be truncated",
		"a,b2\nb,b1":                   `line 2: the file may be truncated: it ends in bucket "b1", which could be the beginning of "b12"`,
		"a,b1\n\"b\",\"b":              "line 2: extraneous or missing \"",
		"a,b1\nb,b2\n\x00\x00\x00":     "line 3 has an invalid character",
		"a b1\n1 b b2\n":               "line 2: cannot tell the columns apart",
		"db bucket\n-- ------\na b9\n": `line 3: unknown bucket "b9"`,
		"db bucket\n-- ------\na b1\nMsg 1205, Level 13, State 1\n": "line 4: unknown bucket",
		"a,b1\n(2 b),b9\n": "line 2: unknown bucket",
		"TenantName,CatalogName,Bucket\na,A,b1\nB Ltd,b,b2\n": `ambiguous: the database could be "B Ltd" or "b"`,
		"PK\x03\x04":                       "save it as CSV",
		strings.Repeat("n", 129) + ",b1\n": "longer than 128 characters",
	} {
		if _, err := parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
	_, err := parseCSV(strings.NewReader("a,b1\n"+strings.Repeat("n", maxLineLength+1)), configs.DirectoryByDatabase, testBuckets, nil)
	if err == nil || !strings.Contains(err.Error(), "line 2: too long: the limit is 64 KiB") {
		t.Error(err)
	}
}

// Wherever a file is cut off, no name gets a different bucket than in the whole file.
func TestTruncationNeverMisroutes(t *testing.T) {
	const rows = "database,bucket\r\nt1,b12\r\n\"t12\",\"b12\"\r\nü,b1\r\nt3,b12\r\n"
	for _, text := range []string{rows, utf16(unicode.LittleEndian, unicode.UseBOM, rows), "db      bucket\n------- ------\nt1 b1 x b12\nt2      b12\n", "bucket,database\nb1,t1\nb12,t23\nb1,t2\n", "b,t,bucket,name\n,,b1,t1\n,,b12,t23\n,,b1,t2\n"} {
		whole, err := parse(text)
		if err != nil {
			t.Fatal(err)
		}
		for n := range len(text) {
			part, err := parse(text[:n])
			if err != nil {
				continue
			}
			for name, got := range contents(part) {
				if want, _ := whole.Lookup(name); got != want {
					t.Errorf("%q: %s goes to %q, not %q", text[:n], name, got, want)
				}
			}
		}
	}
}

func FuzzParseCSV(f *testing.F) {
	for _, text := range dialects {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		m, err := parse(text)
		if err != nil {
			return
		}
		total := m.Count("")
		for _, id := range testBuckets {
			total += m.Count(id)
		}
		if total != m.Len() || total == m.Count("") {
			t.Errorf("%d names, but the buckets have %v", m.Len(), m.counts)
		}
	})
}
