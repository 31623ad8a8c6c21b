package tsql

import (
	"hash/crc32"
	"strings"
	"time"
)

// checksum implements CHECKSUM and BINARY_CHECKSUM, which differ in how they normalize
// text. The values are not those of SQL Server.
func checksum(fold func(string) string) func(*ectx, []Value, []typ) (Value, error) {
	return func(_ *ectx, v []Value, t []typ) (Value, error) {
		var all []byte
		for i, x := range v {
			s, err := toText(x, t[i], convOpts{})
			if at, ok := x.(time.Time); ok { // the default CONVERT style would drop the seconds
				s = at.Format(time.RFC3339Nano)
			} else if x == nil || err != nil {
				s = "\x00"
			}
			all = append(append(all, fold(strings.TrimRight(s, " "))...), 1)
		}
		return int64(int32(crc32.ChecksumIEEE(all))), nil
	}
}
