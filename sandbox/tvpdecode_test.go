package sandbox

import (
	"fmt"
	"testing"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

func TestTableValuedParameter(t *testing.T) {
	columns := []byte{2, 0, 0, 0, 0, 0, 1, 0, 0x26, 4, 0, 0, 0, 0, 0, 0, 2, 0x26, 8, 0} // a nullable int, and a bigint that uses its default
	for name, c := range map[string]struct {
		value []byte
		want  string
	}{
		"null":    {[]byte{0xFF, 0xFF, 0, 0}, "[] []"},
		"no rows": {append(columns, 0, 0), "[true/false false/true] []"},
		"rows":    {append(columns, 0x10, 1, 0, 1, 0, 1, 0x11, 1, 0, 1, 0, 0, 1, 4, 7, 0, 0, 0, 1, 0, 0), "[true/false false/true] [[7 <nil>] [<nil> <nil>]]"},
	} {
		t.Run(name, func(t *testing.T) {
			request := append(rpc("p", 0, tsql.Param{Name: "@t", Type: tds.TypeInfo{ID: tds.TypeTVP}}), c.value...)
			var d rpcDecoder
			calls, err := d.decode(request, tds.V74, false)
			if err != nil {
				t.Fatal(err)
			}
			table, ok := calls[0].params[0].Value.(*tsql.Table)
			if !ok {
				t.Fatalf("%T", calls[0].params[0].Value)
			}
			flags := []string{}
			for _, col := range table.Columns {
				flags = append(flags, fmt.Sprintf("%t/%t", col.Nullable, col.Default))
			}
			if got := fmt.Sprint(flags, " ", table.Rows); got != c.want {
				t.Errorf("%s, want %s", got, c.want)
			}
			for n := len(request) - len(c.value); n < len(request); n++ {
				if _, err := d.decode(request[:n], tds.V74, false); err == nil {
					t.Errorf("no error after %d of %d bytes", n, len(request))
				}
			}
		})
	}
}
